package delivery

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/transport"
)

// A message may expire early by 1/earlyShare of the time that it has left. It is then sent again.
const earlyShare = 64

// expiries lets messages with nearly the same expiry share a context, which saves each its allocations.
type expiries struct {
	mu     sync.Mutex
	parent context.Context
	at     time.Time
	shared context.Context
}

// with is like transport.WithExpiry. The expiry may be a little earlier, but never later.
func (e *expiries) with(ctx context.Context, at time.Time) context.Context {
	if at.IsZero() {
		return ctx
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	early := at.Sub(e.at)
	if ctx != e.parent || early < 0 || early > time.Until(at)/earlyShare {
		e.parent = ctx
		e.at = at
		e.shared = transport.WithExpiry(ctx, at)
	}
	return e.shared
}
