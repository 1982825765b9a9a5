package admission

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// gate limits the weight of one Class of requests that a node has under way in one group.
// A request that need not wait takes no lock.
type gate struct {
	controller *Controller
	used       atomic.Int64
	limit      atomic.Int64
	queued     atomic.Int64 // the weight of waiters
	meter      meter

	mu      sync.Mutex
	waiters list.List // of *waiter, the oldest first
	shedder shedder
	tuner   tuner
}

type waiter struct {
	weight   int64
	since    time.Time
	passed   int64 // shedder.passed at that time
	admitted chan struct{}
	waking   Timing // lasts from its admission until its goroutine runs, which shows a shortage of processors
}

// tryEnter admits a request if there is any room, so that even the heaviest gets a turn.
func (g *gate) tryEnter(weight int64) bool {
	if g.queued.Load() > 0 || g.used.Load() >= g.limit.Load() {
		return false
	}
	g.used.Add(weight)
	return true
}

// enter waits for a request's turn, and returns false if it is refused or ctx ends first.
func (g *gate) enter(ctx context.Context, weight int64) bool {
	w := &waiter{weight: weight, since: time.Now(), admitted: make(chan struct{})}
	place := g.join(w)
	if place == nil {
		return false
	}
	g.controller.waiting.Inc()
	defer g.controller.waiting.Dec()
	select {
	case <-w.admitted:
		w.waking.End(true)
		return true
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case <-w.admitted:
		w.waking.End(true)
		return true
	default:
	}
	g.shedder.active = g.shedder.active || ctx.Err() == context.DeadlineExceeded
	g.remove(place)
	return false
}

// join returns the waiter's place in the queue, or nil if it is refused.
func (g *gate) join(w *waiter) *list.Element {
	g.mu.Lock()
	defer g.mu.Unlock()
	if first := g.first(); first != nil && g.shedder.refuses(w.weight, g.queued.Load(), first) {
		return nil
	}
	w.passed = g.shedder.passed
	place := g.waiters.PushBack(w)
	g.queued.Add(w.weight)
	g.startTuning()
	g.admitWaiters() // The last request may have left before it could see this one.
	return place
}

func (g *gate) leave(weight int64) {
	g.used.Add(-weight)
	if g.queued.Load() > 0 {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.admitWaiters()
	}
}

func (g *gate) admitWaiters() {
	for w := g.first(); w != nil && g.used.Load() < g.limit.Load(); w = g.first() {
		g.used.Add(w.weight)
		g.shedder.notePassed(w.weight, g.limit.Load())
		g.remove(g.waiters.Front())
		w.waking = Timing{start: time.Now(), samples: [2]sample{g.meter.begin()}}
		close(w.admitted)
	}
}

// first returns the oldest waiter, or nil.
func (g *gate) first() *waiter {
	if front := g.waiters.Front(); front != nil {
		return front.Value.(*waiter)
	}
	return nil
}

func (g *gate) remove(place *list.Element) {
	w := g.waiters.Remove(place).(*waiter)
	g.queued.Add(-w.weight)
	if g.waiters.Len() == 0 {
		g.shedder.active = false
	}
}
