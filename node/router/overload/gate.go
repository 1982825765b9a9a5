package overload

import (
	"context"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/waitlist"
	"shardkv/node/router/overload/limit"
)

// The requests of one size are within a factor of 4 in weight. Large writes have the last size to themselves.
const (
	sizes     = 7
	largeSize = sizes - 1
)

func sizeOf(weight int64, kind Kind) int {
	if kind == LargeWrite {
		return largeSize
	}
	return min(bits.Len64(uint64(weight/2))/2, largeSize-1)
}

// gate limits the weight of one Class of requests that a node has under way in one group. Each
// size may have limit.Min under way, or the limit if that is less.
// Beyond that they share the limit, and the one with the least goes first.
// A request that need not wait takes no lock.
type gate struct {
	controller *Controller
	limit      atomic.Int64
	queued     atomic.Int64 // the waiters of all sizes
	sizes      [sizes]size
	meter      meter

	mu    sync.Mutex
	tuner tuner
}

type size struct {
	underWay atomic.Int64
	queued   atomic.Int64           // the length of waiters
	waiters  waitlist.List[*waiter] // guarded by gate.mu
}

type waiter struct {
	size   *size
	weight int64
	place  waitlist.Place

	admitted   chan struct{}
	admittedAt time.Time
	waking     sample // lasts from then until its goroutine runs, which shows a shortage of processors
}

func (g *gate) underWay() (weight int64) {
	for i := range g.sizes {
		weight += g.sizes[i].underWay.Load()
	}
	return weight
}

// hasRoom ignores the weight of the next request, so that even the heaviest gets a turn.
func (g *gate) hasRoom(s *size) bool {
	most := g.limit.Load()
	return s.underWay.Load() < min(most, limit.Min) || g.underWay() < most
}

// tryEnter admits a request that need not wait.
func (g *gate) tryEnter(s *size, weight int64) bool {
	if s.queued.Load() > 0 || !g.hasRoom(s) {
		return false
	}
	s.underWay.Add(weight)
	return true
}

// join puts a request into its queue. Calls of await must follow, and then perhaps one of withdraw.
func (g *gate) join(s *size, weight int64, begun bool) *waiter {
	w := &waiter{size: s, weight: weight, admitted: make(chan struct{})}
	g.mu.Lock()
	defer g.mu.Unlock()
	if begun {
		w.place = s.waiters.PushBegun(w)
	} else {
		w.place = s.waiters.Push(w)
	}
	g.countWaiters(s, 1)
	g.tuner.period.Full = true
	g.startTuning()
	g.admitWaiters() // The last request may have left before it could see this one.
	return w
}

// await says whether a waiter was admitted by some time, and before ctx has ended.
func (w *waiter) await(ctx context.Context, until time.Time) bool {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	select {
	case <-w.admitted:
		w.waking.end(time.Since(w.admittedAt))
		return true
	case <-ctx.Done():
		return false
	}
}

// withdraw ends a wait, and says whether the request is admitted all the same. With pass it is,
// and the limit makes room for its like.
func (g *gate) withdraw(w *waiter, pass bool) (admitted bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !w.size.waiters.Remove(w.place) {
		w.waking.end(time.Since(w.admittedAt))
		return true
	}
	g.countWaiters(w.size, -1)
	if pass {
		w.size.underWay.Add(w.weight)
		g.tuner.state.Limit = max(g.tuner.state.Limit, g.underWay())
		g.limit.Store(g.tuner.state.Limit)
	}
	return pass
}

func (g *gate) leave(s *size, weight int64) {
	s.underWay.Add(-weight)
	if g.queued.Load() > 0 {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.admitWaiters()
	}
}

func (g *gate) noteHangUp(w *waiter) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w.size.waiters.NoteHangUp(w.place)
}

func (g *gate) passesOver(w *waiter) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return w.size.waiters.PassOver(w.place)
}

func (g *gate) admitWaiters() {
	for s := g.nextSize(); s != nil && g.hasRoom(s); s = g.nextSize() {
		w := s.waiters.Pop()
		g.countWaiters(s, -1)
		s.underWay.Add(w.weight)
		w.admittedAt = time.Now()
		w.waking = g.meter.begin()
		close(w.admitted)
	}
}

// nextSize returns the size with the least under way among those with waiters, or nil.
func (g *gate) nextSize() (next *size) {
	for i := range g.sizes {
		s := &g.sizes[i]
		if s.waiters.Len() > 0 && (next == nil || s.underWay.Load() < next.underWay.Load()) {
			next = s
		}
	}
	return next
}

func (g *gate) countWaiters(s *size, n int64) {
	s.queued.Add(n)
	g.queued.Add(n)
	g.controller.waiting.Add(float64(n))
}
