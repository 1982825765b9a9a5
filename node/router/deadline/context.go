package deadline

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Context is the context of a transaction. Its deadline moves on while a large transaction
// makes progress, so that the timeout counts from the last progress.
type Context struct {
	context.Context
	cancel    context.CancelCauseFunc
	timer     *time.Timer
	timeout   time.Duration
	first     time.Time
	extending sync.Mutex
	moved     atomic.Pointer[time.Time]
}

// WithTimeout returns a Context that ends timeout after now, or after the last progress. Stop must follow.
func WithTimeout(parent context.Context, timeout time.Duration) *Context {
	return newContext(parent, time.Now().Add(timeout), timeout)
}

// Like returns a Context below parent with the deadline and the timeout of model, which must have
// a deadline. Stop must follow.
func Like(parent, model context.Context) *Context {
	at, _ := model.Deadline()
	if c, ok := model.(*Context); ok {
		return newContext(parent, at, c.timeout)
	}
	return newContext(parent, at, time.Until(at))
}

func newContext(parent context.Context, first time.Time, timeout time.Duration) *Context {
	c := &Context{timeout: timeout, first: first}
	c.Context, c.cancel = context.WithCancelCause(parent)
	expire := func() { c.cancel(context.DeadlineExceeded) }
	c.timer = time.AfterFunc(time.Until(first), expire)
	if time.Until(first) <= 0 {
		expire()
	}
	return c
}

// CancelWithAll cancels a Context that several clients share once all of them have hung up.
func (c *Context) CancelWithAll(clients []context.Context) (stop func() bool) {
	return context.AfterFunc(clients[0], func() {
		for _, client := range clients {
			select {
			case <-client.Done():
			case <-c.Done():
			}
			if client.Err() != context.Canceled {
				return
			}
		}
		c.cancel(nil)
	})
}

// Stop ends the context.
func (c *Context) Stop() {
	c.timer.Stop()
	c.cancel(nil)
}

// Deadline returns the present deadline.
func (c *Context) Deadline() (time.Time, bool) {
	at := c.own()
	if outer, ok := c.Context.Deadline(); ok && outer.Before(at) {
		return outer, true
	}
	return at, true
}

func (c *Context) own() time.Time {
	if moved := c.moved.Load(); moved != nil {
		return *moved
	}
	return c.first
}

// Err implements context.Context.
func (c *Context) Err() error {
	err := c.Context.Err()
	if err != nil && context.Cause(c.Context) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

type enclosingKey struct{}

// Value implements context.Context.
func (c *Context) Value(key any) any {
	if key == (enclosingKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// ProgressAll is Progress for every Context that ctx is or stems from.
func ProgressAll(ctx context.Context, timeouts int) {
	for {
		c, ok := ctx.Value(enclosingKey{}).(*Context)
		if !ok {
			return
		}
		Progress(c, timeouts)
		ctx = c.Context
	}
}

// Progress lets a Context last at least so many timeouts from now. It leaves other contexts alone.
func Progress(ctx context.Context, timeouts int) {
	c, ok := ctx.(*Context)
	if !ok || c.Err() != nil {
		return
	}
	c.extending.Lock()
	defer c.extending.Unlock()
	left := time.Duration(timeouts) * c.timeout
	if at := time.Now().Add(left); !at.Before(c.own()) {
		c.moved.Store(&at)
		c.timer.Reset(left)
	}
}
