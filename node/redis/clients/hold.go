package clients

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"shardkv/internal/base/wake"
)

const (
	// finishWithin is how long the writes in flight have to end once a hold has begun.
	finishWithin = 300 * time.Millisecond
	finishPoll   = 5 * time.Millisecond
	// readTime lets clients read the last replies.
	readTime = 100 * time.Millisecond
	// pauseWithin is how long a hold waits for a connection to run out of input.
	pauseWithin = finishWithin / 3
)

// Hold keeps some clients from starting writes.
type Hold struct {
	Ended <-chan struct{}

	began  time.Time
	covers func(netip.Addr) bool
}

// AwaitsPause says whether input that has arrived during a batch still counts as part of the same request.
// That ends, because a connection that many callers share never runs out of input.
func (h *Hold) AwaitsPause() bool { return time.Since(h.began) < pauseWithin }

// HoldOf returns the hold that covers a client, or nil.
func (r *Registry) HoldOf(c *Client) *Hold {
	if h, _ := r.hold.Load().(*Hold); h != nil && h.covers(c.IP()) {
		return h
	}
	return nil
}

// HoldWrites keeps the clients at some addresses from starting writes until ctx ends. It waits for those in
// flight, and returns the addresses that still have one. An address with a blocked pop is not held in vain.
func (r *Registry) HoldWrites(ctx context.Context, of func(netip.Addr) bool) (writing []netip.Addr) {
	blocked := r.addresses(func(c *Client) bool { return c.Writing.Load() && c.Blocked.Load() != nil && of(c.IP()) })
	h := &Hold{Ended: ctx.Done(), began: time.Now()}
	h.covers = func(addr netip.Addr) bool { return of(addr) && !slices.Contains(blocked, addr) }
	r.hold.Store(h)
	context.AfterFunc(ctx, func() { r.hold.CompareAndSwap(h, (*Hold)(nil)) })
	for wake.Sleep(ctx, finishPoll) {
		writing = r.addresses(func(c *Client) bool { return (c.Writing.Load() || c.IO.Backlog() > 0) && h.covers(c.IP()) })
		if len(writing) == 0 || time.Since(h.began) > finishWithin {
			break
		}
	}
	wake.Sleep(ctx, readTime)
	return append(writing, blocked...)
}

// ActiveAddresses counts the addresses that have sent a command to the client port in the last second.
func (r *Registry) ActiveAddresses() int {
	return len(r.addresses(func(c *Client) bool { return !c.AtSentinelPort && c.Idle() < time.Second }))
}

// addresses returns those of some clients, each once.
func (r *Registry) addresses(of func(*Client) bool) (found []netip.Addr) {
	seen := map[netip.Addr]bool{}
	for _, c := range r.All() {
		if of(c) && !seen[c.IP()] {
			seen[c.IP()] = true
			found = append(found, c.IP())
		}
	}
	return found
}
