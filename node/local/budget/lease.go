package budget

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"shardkv/node/router/deadline"
)

// What each lease holds without being counted, in bytes.
const (
	Allowance      = 16 << 10
	WriteAllowance = 2 << 10 // in the Commands pool, which is smaller
)

// Client is the connection behind a lease.
type Client interface {
	// Stalled returns how long the node has been waiting for it in vain. It must not block.
	Stalled() time.Duration
	// Evict closes the connection, so that its memory is freed. It must not wait for that.
	Evict()
}

// Observer is told of the waits of a lease.
type Observer interface {
	// BeginWait may be called by several goroutines at once.
	BeginWait() (end func())
}

// Lease is what one holder has of a pool. It is safe for concurrent use. A nil Lease
// grants everything and counts nothing.
type Lease struct {
	pool   *Pool
	client Client
	held   atomic.Int64 // changes without pool.mu only within the Allowance

	// Guarded by pool.mu.
	counted  int64  // in pool.used
	ticket   uint64 // orders leases by age; 0 while nothing is counted or awaited
	evicted  bool
	patient  bool // see deadline.WithPatience
	observer Observer
}

// Lease returns an empty lease. Without a client it is never evicted.
func (p *Pool) Lease(c Client) *Lease {
	if p == nil {
		return nil
	}
	return &Lease{pool: p, client: c}
}

type contextKey struct{}

// With returns a context that carries the lease of a request's work.
func With(ctx context.Context, l *Lease) context.Context {
	return context.WithValue(ctx, contextKey{}, l)
}

// From returns the lease that a context carries, or nil.
func From(ctx context.Context) *Lease {
	l, _ := ctx.Value(contextKey{}).(*Lease)
	return l
}

// Held returns the bytes of the lease.
func (l *Lease) Held() int64 {
	if l == nil {
		return 0
	}
	return l.held.Load()
}

// Observe gives the lease an Observer. All calls come from one goroutine.
func (l *Lease) Observe(o Observer) {
	if l != nil && l.observer != o {
		l.pool.mu.Lock()
		defer l.pool.mu.Unlock()
		l.observer = o
	}
}

// Most returns how far the lease may grow, or 0 if there is no limit, and the refusal beyond that.
func (l *Lease) Most() (int64, Refusal) {
	if l == nil {
		return 0, ""
	}
	return l.pool.most, l.pool.exceeded
}

// withinAllowance changes the lease by n bytes if that does not concern the pool.
func (l *Lease) withinAllowance(n int64) bool {
	for l != nil && n != 0 {
		held := l.held.Load()
		if max(held, held+n) > l.pool.allowance {
			return false
		}
		if l.held.CompareAndSwap(held, held+n) {
			break
		}
	}
	return true
}

// Grow takes n more bytes, and waits for them if it must: until ctx ends, or for half of
// the time to its deadline, but see deadline.WithPatience. Any error is a Refusal.
func (l *Lease) Grow(ctx context.Context, n int64) error {
	if l.withinAllowance(n) {
		return nil
	}
	p := l.pool
	w, err := p.request(l, n, deadline.IsPatient(ctx))
	if w == nil {
		return err
	}
	waiting, stop := deadline.ForWait(ctx)
	defer stop()
	if w.observer != nil {
		defer w.observer.BeginWait()()
	}
	select {
	case <-w.done:
	case <-waiting.Done():
	}
	return p.withdraw(w)
}

// TryGrow is Grow if that need neither wait nor overdraw anew.
func (l *Lease) TryGrow(n int64) bool {
	if l.withinAllowance(n) {
		return true
	}
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tryAdd(l, n)
}

// TryKeep is TryGrow for bytes that outlast the request, of which the lease has kept so many
// already. They get no part of its overdraft, since they would overfill the pool when that ends.
// A failure has the pool evict clients that stalled long ago, so a later call may succeed.
func (l *Lease) TryKeep(n, kept int64) bool {
	if l.withinAllowance(n) {
		return true
	}
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	fits := l != p.overdrawn || p.shared()+kept+n <= p.largeLimit()
	if fits && p.tryAdd(l, n) {
		return true
	}
	p.short = true
	p.startSweeper()
	return false
}

// Keep takes n bytes that a client asks the node to hold from now on, such as subscriptions, or
// refuses them. It neither waits nor overdraws, and leaves room for messages and replies.
func (l *Lease) Keep(n int64) error {
	if l.withinAllowance(n) {
		return nil
	}
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	used, limit := p.shared(), p.limit/4*3
	if l == p.overdrawn {
		used = p.used
	}
	if l.Held()+n <= smallLease {
		limit = p.smallLimit()
	}
	if used+n > limit {
		p.refusals++
		return Refusal(fmt.Sprintf("OOM this node has no memory for more subscriptions, watches or prefixes and did not execute the request: end some, or raise memory.%s", p.name))
	}
	p.add(l, n)
	return nil
}

// Charge counts n bytes that are in use already. If they fill the pool, the clients that
// hold most are evicted, perhaps this one.
func (l *Lease) Charge(n int64) {
	if !l.withinAllowance(n) {
		l.pool.change(func() []*Lease { l.pool.add(l, n); return l.pool.evictLargest() })
	}
}

// Shrink gives n bytes back.
func (l *Lease) Shrink(n int64) {
	if !l.withinAllowance(-n) {
		l.pool.change(func() []*Lease { l.pool.add(l, -n); return nil })
	}
}

// Release gives everything back. The lease may be used again.
func (l *Lease) Release() { l.Shrink(l.Held()) }

// Move hands n bytes over to another lease of the same pool, or gives them back if it is nil.
func (l *Lease) Move(to *Lease, n int64) {
	switch {
	case l == nil || l == to:
	case to == nil:
		l.Shrink(n)
	case to.withinAllowance(n):
		l.Shrink(n)
	default:
		l.pool.change(func() []*Lease { l.pool.add(l, -n); l.pool.add(to, n); return nil })
	}
}

// Yield ends a request whose lease is not empty afterwards. The next one waits its turn.
func (l *Lease) Yield() {
	if l != nil && l.Held() > l.pool.allowance {
		l.pool.change(func() []*Lease { l.pool.requeue(l); return nil })
	}
}

func (p *Pool) overloaded() Refusal {
	return Refusal(fmt.Sprintf("OOM this node is overloaded and did not execute the request: try again, send less at once, or raise memory.%s", p.name))
}

func exceeds(name string, limit int64) Refusal {
	return Refusal(fmt.Sprintf("OOM the request alone would overload this node and was not executed: split it, or raise memory.%s (%d MiB)", name, limit>>20))
}

func exceedsTotal(most int64) Refusal {
	return Refusal(fmt.Sprintf("OOM the request alone would overload this node and was not executed: split it, or raise memory.total, which leaves one request %d MiB", most>>20))
}
