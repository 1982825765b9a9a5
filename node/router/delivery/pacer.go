package delivery

import (
	"sync"
	"time"

	"shardkv/internal/base/wake"
)

// The pause before a retry doubles from FirstPause to LongestPause.
const (
	FirstPause   = time.Millisecond
	LongestPause = 50 * time.Millisecond
)

// Item is something to deliver.
type Item interface {
	// Route puts it into the queue of the group that serves its shard now, and returns that
	// queue. It returns nil if the item is over, or has been left to Retry again.
	Route() Kicker
}

// Kicker is a queue that has been given work. Its values are comparable.
type Kicker interface {
	// Kick starts a sender if one is needed.
	Kick()
}

// pacer holds what is to be tried again: after a pause that grows with the
// attempts, or almost at once when the table changes.
type pacer struct {
	mu   sync.Mutex
	list []parked
	kick chan struct{} // something was parked
}

// parked is an item between two attempts.
type parked struct {
	item  Item
	due   time.Time
	early time.Time // not before, even if the table has changed
}

// pauseAfter is the pause after that many failed attempts in a row.
func pauseAfter(attempts int) time.Duration {
	return min(LongestPause, FirstPause<<min(max(attempts-1, 0), 10))
}

// Retry routes an item anew after a pause. A table that changes with each attempt does not
// make a busy loop: some of the pause remains.
func (d *Dispatcher) Retry(item Item, attempts int) {
	p, pause := &d.pacer, pauseAfter(attempts)
	due := time.Now().Add(pause)
	p.mu.Lock()
	p.list = append(p.list, parked{item, due, due.Add(-pause + pause/8)})
	p.mu.Unlock()
	wake.Poke(p.kick)
}

// take returns what is due by now and when the next is.
func (p *pacer) take(now time.Time, changed bool) (due []parked, wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	wait = time.Hour
	kept := p.list[:0]
	for _, x := range p.list {
		if changed && x.early.Before(x.due) {
			x.due = x.early
		}
		if left := x.due.Sub(now); left > 0 {
			wait = min(wait, left)
			kept = append(kept, x)
			continue
		}
		due = append(due, x)
	}
	clear(p.list[len(kept):])
	p.list = kept
	return due, wait
}

// pace is the pacer's goroutine.
func (d *Dispatcher) pace() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	table := d.table.Changed()
	for changed := false; ; {
		due, wait := d.pacer.take(time.Now(), changed)
		reroute(due)
		timer.Reset(wait)
		changed = false
		select {
		case <-table:
			table, changed = d.table.Changed(), true
			d.followLeaders()
		case <-timer.C:
		case <-d.pacer.kick:
		case <-d.ctx.Done():
			return
		}
	}
}

// reroute fills the queues first, so that the items for one group share a message.
func reroute(due []parked) {
	queues := make(map[Kicker]struct{})
	for _, x := range due {
		if queue := x.item.Route(); queue != nil {
			queues[queue] = struct{}{}
		}
	}
	for queue := range queues {
		queue.Kick()
	}
}
