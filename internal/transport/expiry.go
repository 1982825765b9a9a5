package transport

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// A link that stalls can deliver an Ask long after its caller has given up, and somebody has
// repeated and undone it at another node. Each Ask therefore has an expiry,
// after which its handler is not started.
//
// The hosts' clocks need not agree. An expiry is a time of the answering node's monotonic clock,
// which the caller estimates from the answers on the same connection. Time for which that host is
// suspended does not count.

// ErrExpired is why an Ask was not sent, or was dropped on arrival.
var ErrExpired = errors.New("the request has expired")

// lifetime says when the Asks of a kind expire.
type lifetime uint8

const (
	// untilDeadline ends with the caller's context, or at the time of WithExpiry.
	untilDeadline lifetime = iota
	// brief also ends after briefLifetime. It is for an operator's orders, whose callers have long
	// deadlines and may give up before them. A caller that still waits sends the Ask again.
	brief
	// unlimited is for news that is better late than never.
	unlimited
)

// briefLifetime doubles with each repetition, so that an Ask gets through a slow link.
const briefLifetime = time.Second

type expiryKey struct{}

// WithExpiry returns a context whose Asks expire at a time, though their answers may take longer.
// The zero time changes nothing.
func WithExpiry(ctx context.Context, at time.Time) context.Context {
	deadline, _ := ctx.Deadline()
	if Earlier(deadline, at).Equal(deadline) {
		return ctx
	}
	return context.WithValue(ctx, expiryKey{}, at)
}

// Earlier returns the earlier of two expiries. The zero time stands for none.
func Earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// expiryOf returns the expiry of an Ask that has been dropped so many times.
func expiryOf(ctx context.Context, k Kind, dropped int) time.Time {
	deadline, _ := ctx.Deadline()
	switch kindRules[k].lifetime {
	case untilDeadline:
		at, _ := ctx.Value(expiryKey{}).(time.Time)
		return Earlier(deadline, at)
	case brief:
		return Earlier(deadline, time.Now().Add(briefLifetime<<min(dropped, 8)))
	}
	return time.Time{}
}

// remoteClock estimates for how many milliseconds the other end has had a connection. An answer
// is old when it arrives, so the estimate is never ahead, and an Ask can only expire too early.
type remoteClock struct {
	opened time.Time    // at this end, which is later than at the other
	offset atomic.Int64 // a time.Duration by which the other end's count is higher
}

// observe takes the time in an answer that has just arrived.
func (c *remoteClock) observe(ms uint64) {
	c.offset.Store(int64(time.Duration(ms)*time.Millisecond - time.Since(c.opened)))
}

// convert returns an expiry as the other end counts time, or 0 for none.
func (c *remoteClock) convert(expiry time.Time) uint64 {
	if expiry.IsZero() {
		return 0
	}
	remote := expiry.Sub(c.opened) + time.Duration(c.offset.Load())
	return uint64(max(remote.Milliseconds(), 1))
}
