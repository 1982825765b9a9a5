// Package deadline says when a client's request is given up.
//
// A request has one timeout, which counts from its last progress. Waiting for the work of others
// gives it more time only within the bounds below. A Deadline is that time for a connection's
// present request, and a Context is the same for a transaction.
package deadline

import (
	"context"
	"time"

	"shardkv/internal/base/wake"
)

const (
	// MaxTimeouts is for how many timeouts a request waits for its turn.
	MaxTimeouts = 12
	// MaxBehind is how long a transaction gets more time because those that hold its keys make progress.
	MaxBehind = time.Minute
)

// Timers are shared by the Deadlines of a node, since a timer for each request would cost more
// than the rest of the router. They fire up to an eighth early. A request that is still waiting then
// gets a timer of its own.
type Timers struct {
	ctx     context.Context
	timeout time.Duration
	shared  wake.Timeouts
}

// NewTimers returns Timers whose Deadlines all expire when ctx ends.
func NewTimers(ctx context.Context, timeout time.Duration) *Timers {
	return &Timers{ctx: ctx, timeout: timeout}
}

// Next returns a context that ends one timeout from now.
func (t *Timers) Next() context.Context {
	return t.shared.Context(t.ctx, t.timeout-t.timeout/8, t.timeout)
}

// Deadline is the time of one request after another. It is used by one goroutine at a time.
type Deadline struct {
	timers *Timers
	notify chan struct{}
	caller alarm
	until  alarm
	at     time.Time // when the present timeout ends
}

// New returns a Deadline. Start must precede its use, and Stop must follow.
func New(t *Timers) *Deadline { return &Deadline{timers: t, notify: make(chan struct{}, 1)} }

// Start begins a request, which also expires when caller ends.
func (d *Deadline) Start(caller context.Context) {
	d.caller.set(caller, d.notify)
	d.Restart()
}

// Stop releases the contexts of the last request.
func (d *Deadline) Stop() {
	d.caller.clear()
	d.until.clear()
}

// Restart gives the request a new timeout, even if the last one is over.
func (d *Deadline) Restart() {
	d.until.set(d.timers.Next(), d.notify)
	d.at = time.Now().Add(d.timers.timeout)
}

// Progress gives the request a new timeout, unless it has expired.
func (d *Deadline) Progress() {
	if !d.Expired() {
		d.Restart()
	}
}

// Waiting is Progress for a request that has waited for others since some time, while it MayWait.
func (d *Deadline) Waiting(since time.Time) {
	if d.MayWait(since) {
		d.Progress()
	}
}

// MayWait says whether the caller is still there, and one more timeout ends within MaxTimeouts.
func (d *Deadline) MayWait(since time.Time) bool {
	return d.caller.Err() == nil && time.Since(since) < (MaxTimeouts-1)*d.timers.timeout
}

// Expired says whether the time is up or the caller has left.
func (d *Deadline) Expired() bool {
	err := d.until.Err()
	if err == context.DeadlineExceeded && time.Now().Before(d.at) {
		d.until.set(newContext(d.timers.ctx, d.at, 0), d.notify) // it ends soon, so nobody stops it
		err = nil
	}
	return err != nil || d.caller.Err() != nil
}

// At returns when the present timeout ends.
func (d *Deadline) At() time.Time { return d.at }

// SharedAt returns a time shortly before At that many requests have in common, so that their
// calls can share a timer.
func (d *Deadline) SharedAt() time.Time {
	at, _ := d.until.Deadline()
	return at
}

// Caller returns the context that Start was given.
func (d *Deadline) Caller() context.Context { return d.caller.Context }

// Notify returns a channel that is poked when the request may have expired. Others may poke it
// too, so that a connection waits on one channel of its own and not on shared ones.
func (d *Deadline) Notify() chan struct{} { return d.notify }

// Sleep pauses, at most until the present timeout ends.
func (d *Deadline) Sleep(pause time.Duration) { wake.Sleep(d.until, pause) }

// Context returns the rest of the request's time as a Context. Resume must follow.
func (d *Deadline) Context() *Context { return newContext(d.Caller(), d.At(), d.timers.timeout) }

// Resume stops a Context, and counts its progress for the request.
func (d *Deadline) Resume(c *Context) {
	if c.moved.Load() != nil && c.Err() == nil {
		d.Restart()
	}
	c.Stop()
}

// alarm is a context whose end pokes a channel. It stays the same for many requests.
type alarm struct {
	context.Context
	stop func() bool
}

// set makes ctx the alarm's context.
func (a *alarm) set(ctx context.Context, notify chan struct{}) {
	if a.Context != ctx {
		a.clear()
		a.Context, a.stop = ctx, context.AfterFunc(ctx, func() { wake.Poke(notify) })
	}
}

// clear leaves it without one.
func (a *alarm) clear() {
	if a.stop != nil {
		a.stop()
	}
	*a = alarm{}
}
