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

// ForWait returns the context of a wait for memory or a turn. It ends after half of the time that
// is left, since work that begins just before its deadline only delays others. See also WithPatience.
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

// WithPatience returns a context below attempt whose waits go on while the count of the others'
// progress changes, for up to MaxTimeouts. Meanwhile the deadlines of attempt and request move.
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

// waiting says whether another wait follows, and makes time for it.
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
