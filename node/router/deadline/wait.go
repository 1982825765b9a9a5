package deadline

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
)

const (
	maxWaits     = 2 * MaxTimeouts // each takes half a timeout
	maxIdleWaits = 2               // in a row, in which the others made no progress
)

// ForWait returns the context in which to wait for memory or for room to commit. It ends after half of the
// remaining time, since work that begins just before its deadline only delays others. Under WithPatience or
// WhileAdvancing, the wait is renewed while other requests make progress.
func ForWait(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ends := ctx.Deadline(); !ends {
		return ctx, func() {}
	}
	p, patient := ctx.Value(patienceKey{}).(*patience)
	if !patient {
		return context.WithTimeout(ctx, halfLeft(ctx))
	}
	waiting, stop := context.WithCancel(ctx)
	go func() {
		defer stop()
		for wake.Sleep(waiting, halfLeft(ctx)) && p.waiting() {
		}
	}()
	return waiting, stop
}

func halfLeft(ctx context.Context) time.Duration {
	at, _ := ctx.Deadline()
	return time.Until(at) / 2
}

type patienceKey struct{}

// patience counts the waits of a request that is costly to send again.
type patience struct {
	attempt, request context.Context
	others           func() uint64

	mu          sync.Mutex
	seen        uint64
	waits, idle int
}

// WithPatience returns a child of attempt for a request that is costly to send again. others counts the
// progress of other requests. While it changes, ForWait renews its waits, for up to MaxTimeouts timeouts. Each
// renewal extends the deadlines of attempt and request.
func WithPatience(attempt, request context.Context, others *atomic.Uint64) context.Context {
	p := &patience{attempt: attempt, request: request, others: others.Load, seen: others.Load()}
	return context.WithValue(attempt, patienceKey{}, p)
}

// WhileAdvancing is WithPatience for a request that is cheap to send again. It gets no second
// wait unless the others have made progress during the first.
func WhileAdvancing(request context.Context, others func() uint64) context.Context {
	p := &patience{attempt: request, request: request, others: others, seen: others(), idle: maxIdleWaits - 1}
	return context.WithValue(request, patienceKey{}, p)
}

// IsPatient says whether a context stems from WithPatience.
func IsPatient(ctx context.Context) bool { return ctx.Value(patienceKey{}) != nil }

// waiting says whether to wait once more, and if so extends both deadlines.
func (p *patience) waiting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waits++
	p.idle++
	if now := p.others(); now != p.seen {
		p.seen, p.idle = now, 0
	}
	if p.waits >= maxWaits || p.idle >= maxIdleWaits {
		return false
	}
	Progress(p.attempt, 1)
	Progress(p.request, 1)
	return true
}
