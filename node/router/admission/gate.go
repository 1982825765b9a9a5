package admission

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// lightFactor is how much lighter than the average waiter a request must be to overtake the queue.
const lightFactor = 4

// gate limits the weight of one Class of requests that a node has under way in one group.
// A request that need not wait takes no lock.
type gate struct {
	controller *Controller
	used       atomic.Int64
	limit      atomic.Int64
	queued     atomic.Int64 // the weight of waiters
	overtaking atomic.Int64 // the weight under way that has overtaken them, and is not in used
	meter      meter

	handedBackAt atomic.Pointer[time.Time] // see NoteHandBack

	mu      sync.Mutex
	waiters list.List // of *waiter, the oldest first
	shedder shedder
	tuner   tuner
}

type waiter struct {
	weight int64
	began  time.Time // at its first gate
	since  time.Time // at this one
	passed int64     // shedder.passed at that time

	done       chan struct{} // is closed at its admission
	outcome    outcome
	admittedAt time.Time
	waking     sample // lasts from then until its goroutine runs, which shows a shortage of processors
}

// tryEnter admits a request if there is any room, so that even the heaviest gets a turn.
func (g *gate) tryEnter(weight int64) bool {
	if g.queued.Load() > 0 || g.used.Load() >= g.limit.Load() {
		return false
	}
	g.used.Add(weight)
	return true
}

// tryOvertake admits a request that is much lighter than those that wait, so that a flood of huge
// requests does not shut out small ones. These have room of their own, and so never starve the waiters.
func (g *gate) tryOvertake(weight int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	waiters := int64(g.waiters.Len())
	if waiters == 0 || lightFactor*weight > g.queued.Load()/waiters || g.overtaking.Load() >= minLimit {
		return false
	}
	g.overtaking.Add(weight)
	return true
}

// outcome is how a wait at a gate has ended.
type outcome uint8

const (
	admitted outcome = iota
	released         // It has waited nearly too long for a group that is not overloaded, and so waits at no other gate.
	refused
	gaveUp // early, as when its client hangs up
)

// enter waits for the turn of a request that has begun to wait at some time, perhaps at another gate.
func (g *gate) enter(ctx context.Context, weight int64, began time.Time) outcome {
	w := &waiter{weight: weight, began: began, since: time.Now(), done: make(chan struct{})}
	place := g.join(w)
	if place == nil {
		return refused
	}
	g.controller.waiting.Inc()
	defer g.controller.waiting.Dec()
	select {
	case <-w.done:
	case <-ctx.Done():
		g.giveUp(place, ctx.Err())
	}
	w.waking.end(time.Since(w.admittedAt))
	return w.outcome
}

func (g *gate) giveUp(place *list.Element, why error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := place.Value.(*waiter)
	if !w.admittedAt.IsZero() {
		return
	}
	w.outcome = gaveUp
	if why == context.DeadlineExceeded && time.Since(w.began) > g.shedder.patience {
		w.outcome = refused
		g.shedder.active = true
	}
	g.remove(place)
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

// force admits a request that another gate has released, and makes room for its like.
func (g *gate) force(weight int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.limit.Store(max(g.limit.Load(), g.used.Add(weight)))
	g.startTuning()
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
	for g.first() != nil && g.used.Load() < g.limit.Load() {
		how := admitted
		if g.tuner.overloaded == 0 && g.longestWait() > g.shedder.patience {
			how = released
		}
		g.admitFirst(how)
	}
}

func (g *gate) admitFirst(how outcome) {
	w := g.first()
	g.used.Add(w.weight)
	g.shedder.notePassed(w.weight, g.limit.Load())
	g.remove(g.waiters.Front())
	w.outcome = how
	w.admittedAt = time.Now()
	w.waking = g.meter.begin()
	close(w.done)
}

// first returns the oldest waiter, or nil.
func (g *gate) first() *waiter {
	if front := g.waiters.Front(); front != nil {
		return front.Value.(*waiter)
	}
	return nil
}

// longestWait returns how long the first waiter has waited, at this gate and at earlier ones.
func (g *gate) longestWait() time.Duration {
	first := g.first()
	if first == nil {
		return 0
	}
	return time.Since(first.began)
}

func (g *gate) remove(place *list.Element) {
	w := g.waiters.Remove(place).(*waiter)
	g.queued.Add(-w.weight)
	if g.waiters.Len() == 0 {
		g.shedder.active = false
	}
}
