package clients

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"shardkv/internal/base/glob"
	"shardkv/internal/base/wake"
	"shardkv/node/messaging/pubsub"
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
	context.Context // ends with the hold
	// Outcome says whether a client has got another Sentinel master since the hold began, and whether its master is this node.
	Outcome func(netip.Addr) (moved, here bool)

	began  time.Time
	covers map[netip.Addr]bool
}

// AwaitsPause says whether input that has arrived during a batch still counts as part of the same request.
// That ends, because a connection that many callers share never runs out of input.
func (h *Hold) AwaitsPause() bool { return time.Since(h.began) < pauseWithin }

// HoldOf returns a hold that covers a client, or nil. There are several if nodes stop at the same time.
func (r *Registry) HoldOf(c *Client) *Hold {
	holds, _ := r.holds.Load().([]*Hold)
	for _, h := range holds {
		if h.covers[c.IP()] && h.Err() == nil {
			return h
		}
	}
	return nil
}

// updateHolds adds some holds, and removes those that have ended.
func (r *Registry) updateHolds(added ...*Hold) {
	r.mu.Lock()
	defer r.mu.Unlock()
	holds, _ := r.holds.Load().([]*Hold)
	r.holds.Store(slices.DeleteFunc(slices.Concat(holds, added), func(h *Hold) bool { return h.Err() != nil }))
}

// HoldWrites keeps the clients at some addresses from starting writes until ctx ends. It waits
// for those in flight, except for blocked pops, and returns the addresses that still have one.
func (r *Registry) HoldWrites(ctx context.Context, held []netip.Addr, outcome func(netip.Addr) (moved, here bool)) []netip.Addr {
	h := &Hold{Context: ctx, Outcome: outcome, began: time.Now(), covers: map[netip.Addr]bool{}}
	for _, addr := range held {
		h.covers[addr] = true
	}
	r.updateHolds(h)
	context.AfterFunc(ctx, func() { r.updateHolds() })
	writes := func(c *Client) bool { return (c.Writing.Load() || c.IO.Backlog() > 0) && h.covers[c.IP()] }
	finishes := func(c *Client) bool { return writes(c) && c.Blocked.Load() == nil }
	for wake.Sleep(ctx, finishPoll) {
		if !slices.ContainsFunc(r.All(), finishes) || time.Since(h.began) > finishWithin {
			break
		}
	}
	writing := r.addresses(writes)
	wake.Sleep(ctx, readTime)
	return writing
}

// Census returns the addresses that subscribe to any of Sentinel's channels, have a connection for data, and have a blocked pop.
func (r *Registry) Census(channels []string) (subscribed, connected, blocked []netip.Addr) {
	subscribes := func(c *Client) bool { return slices.ContainsFunc(channels, c.hears) }
	subscribed = r.addresses(subscribes)
	connected = r.addresses(func(c *Client) bool {
		last := c.Last.Load()
		return !c.AtSentinelPort && !subscribes(c) && last != nil && !strings.HasPrefix(*last, "sentinel")
	})
	blocked = r.addresses(func(c *Client) bool { return c.Writing.Load() && c.Blocked.Load() != nil })
	return subscribed, connected, blocked
}

func (c *Client) hears(channel string) bool {
	s := c.Subscriber.Load()
	matches := func(pattern string) bool { return glob.Match([]byte(pattern), []byte(channel), false) }
	return s != nil && (slices.Contains(s.Names(pubsub.Channel), channel) || slices.ContainsFunc(s.Names(pubsub.Pattern), matches))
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
