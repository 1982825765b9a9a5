// Package wake tells goroutines that something changed, without saying what:
// they look for themselves. Signal wakes all who wait, Poke the one who does.
// Together and Timeouts spare a process some of the timers that wake it.
//
// Invariant: whoever takes the channel of a Signal before looking misses no change.
package wake

import (
	"context"
	"sync"
	"time"
)

// Signal wakes any number of waiters. The zero value is ready to use.
type Signal struct {
	mu sync.Mutex
	ch chan struct{}
}

// Next returns a channel that is closed by the next Wake.
func (s *Signal) Next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ch == nil {
		s.ch = make(chan struct{})
	}
	return s.ch
}

// Wake ends all present waits. It never blocks.
func (s *Signal) Wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ch != nil {
		close(s.ch)
		s.ch = nil
	}
}

// Wait waits for the next Wake, at most for the bound, or for the end of ctx.
func (s *Signal) Wait(ctx context.Context, bound time.Duration) { Await(ctx, s.Next(), bound) }

// Await waits for an event or the end of ctx. It returns false if neither came within the bound.
func Await(ctx context.Context, event <-chan struct{}, bound time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-event:
	case <-time.After(bound):
		return false
	}
	return true
}

// Poke wakes whoever waits on ch, or will if nobody does, and never blocks. ch has a
// capacity of 1.
func Poke(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// Together returns the time until the clock's next multiple of period that is more than a quarter
// of it away. Loops that wait so wake an idle process once, not once each: that costs more than
// what they then do.
func Together(period time.Duration) time.Duration {
	least := period / 4
	return least + period - time.Duration(time.Now().Add(least).UnixNano()%int64(period))
}

var started = time.Now()

// Monotonic returns the ms since the process started: the time for packages without a clock.
func Monotonic() int64 { return time.Since(started).Milliseconds() }
