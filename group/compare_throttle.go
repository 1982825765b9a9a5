package group

import (
	"context"
	"sync"
	"time"
)

const (
	// readRate is how many bytes a second all replicas of a node together may read in
	// order to be compared.
	readRate = 2 << 20
	// readRest is how many times as long as a step of reading took the next one has to
	// wait, so that comparisons take 1/(1+readRest) of a core at most.
	readRest = 199
	// Waits shorter than readDebt are put off until they add up to it: to sleep costs as
	// much as to hash an empty shard.
	readDebt = 50 * time.Millisecond
)

// Throttle bounds what the replicas that share it, those of a node, read
// together in order to be compared. The zero value is ready to use.
type Throttle struct {
	mu   sync.Mutex
	free time.Time     // when the next step may begin, after all that was read
	turn chan struct{} // holds something while a comparison is under way; made at first use
}

// enter waits until no other leader on this node has its replicas compared. Side by side
// the comparisons would share the rate, and each would last longer than the replicas keep
// what they pinned for it. It returns false if ctx ended before; else leave must follow.
func (t *Throttle) enter(ctx context.Context) bool {
	t.mu.Lock()
	if t.turn == nil {
		t.turn = make(chan struct{}, 1)
	}
	t.mu.Unlock()
	select {
	case t.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (t *Throttle) leave() { <-t.turn }

// pay is told after each step how many bytes it read and how long it took, and waits
// until the node has kept to its bounds, ctx ends or hurry is closed. What was left of the
// wait is then taken back: nobody else should wait for it.
func (t *Throttle) pay(ctx context.Context, bytes int, took time.Duration, hurry <-chan struct{}) {
	price := max(time.Duration(bytes)*time.Second/readRate, took*readRest)
	t.mu.Lock()
	if now := time.Now(); t.free.Before(now) {
		t.free = now
	}
	t.free = t.free.Add(price)
	due := t.free
	debt := time.Until(due)
	t.mu.Unlock()
	if debt < readDebt {
		return
	}
	select {
	case <-time.After(debt):
		return
	case <-ctx.Done():
	case <-hurry:
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.free = t.free.Add(-max(0, min(price, time.Until(due))))
}
