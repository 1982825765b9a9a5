package coordinator

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Deadline is the context of a transaction. Its deadline moves on while a large transaction
// makes progress, so that the timeout counts from the last progress.
type Deadline struct {
	context.Context
	cancel    context.CancelCauseFunc
	timer     *time.Timer
	timeout   time.Duration
	first     time.Time
	extending sync.Mutex
	moved     atomic.Pointer[time.Time]
}

// WithDeadline returns a context that ends at first, or timeout after the last progress. Stop must follow.
func WithDeadline(parent context.Context, first time.Time, timeout time.Duration) *Deadline {
	d := &Deadline{timeout: timeout, first: first}
	d.Context, d.cancel = context.WithCancelCause(parent)
	expire := func() { d.cancel(context.DeadlineExceeded) }
	if d.timer = time.AfterFunc(time.Until(first), expire); time.Until(first) <= 0 {
		expire()
	}
	return d
}

// Stop ends the context.
func (d *Deadline) Stop() {
	d.timer.Stop()
	d.cancel(nil)
}

// Moved says whether the transaction was given more time.
func (d *Deadline) Moved() bool { return d.moved.Load() != nil }

// Deadline returns the present deadline.
func (d *Deadline) Deadline() (time.Time, bool) {
	at := d.own()
	if outer, ok := d.Context.Deadline(); ok && outer.Before(at) {
		return outer, true
	}
	return at, true
}

func (d *Deadline) own() time.Time {
	if moved := d.moved.Load(); moved != nil {
		return *moved
	}
	return d.first
}

// Err implements context.Context.
func (d *Deadline) Err() error {
	err := d.Context.Err()
	if err != nil && context.Cause(d.Context) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// extend lets a Deadline last at least so many timeouts from now. It leaves other contexts alone.
func extend(ctx context.Context, timeouts int) {
	d, ok := ctx.(*Deadline)
	if !ok || d.Err() != nil {
		return
	}
	d.extending.Lock()
	defer d.extending.Unlock()
	left := time.Duration(timeouts) * d.timeout
	if at := time.Now().Add(left); !at.Before(d.own()) {
		d.moved.Store(&at)
		d.timer.Reset(left)
	}
}
