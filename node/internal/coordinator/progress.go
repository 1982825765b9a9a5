package coordinator

import (
	"context"
	"errors"
	"time"

	"shardkv/internal/txn"
	"shardkv/node/internal/budget"
	"shardkv/node/internal/deadline"
)

const (
	// largeAttempts is how many attempts of a large transaction get more time as they make progress.
	// Those that fail within failureGap count as one, such as when they meet the locks of the last.
	largeAttempts = 5
	failureGap    = time.Second

	// A request of largeRequest bytes, each key counting keyWeight, is costly to send again. It
	// waits for memory or its turn with deadline.WithPatience.
	largeRequest = 8 << 20
	keyWeight    = 512
)

// extend gives the batch so many timeouts from now.
func (b *batch) extend(ctx context.Context, timeouts int) {
	if b.largeFailures >= largeAttempts {
		return
	}
	deadline.Progress(ctx, timeouts)
	for _, j := range b.jobs {
		if j.state == pending || j.state == executed {
			deadline.Progress(j.ctx, timeouts)
		}
	}
}

// countLargeFailure leaves out an attempt that has only waited for its turn.
func (b *batch) countLargeFailure(err error) {
	if errors.Is(err, txn.ErrBehind) && b.ahead.Waited() < deadline.MaxBehind {
		return
	}
	if time.Since(b.failedAt) >= failureGap {
		b.largeFailures, b.failedAt = b.largeFailures+1, time.Now()
	}
}

// follow gives the batch more time if the holders of its keys have made progress. It returns the
// error that describes them.
func (b *batch) follow(ctx context.Context, mark int) error {
	if b.ahead.Observe(mark) {
		b.extend(ctx, txn.CopyTimeouts) // as long as the holder may have
	} else if b.ahead.Stalled() >= recoverAfter {
		return txn.ErrStuck
	}
	for _, j := range b.jobs {
		j.behind = true
	}
	return txn.ErrBehind
}

// awaitTurn is window.Enter. While other large attempts advance, this one keeps its keys.
func (c *Coordinator) awaitTurn(ctx context.Context, a *txn.Attempt, window *budget.Window, bytes int) bool {
	entered := make(chan bool, 1)
	go func() { entered <- window.Enter(ctx, bytes) }()
	for seen := c.advances.Load(); ; {
		select {
		case ok := <-entered:
			return ok
		case <-time.After(interruptAfter):
		}
		if now := c.advances.Load(); now != seen {
			seen = now
			a.Waiting()
		}
	}
}

// patiently returns the context of a large transaction's waits for memory and for its turn.
func (b *batch) patiently(ctx context.Context) context.Context {
	if len(b.jobs) > 1 || b.largeFailures >= largeAttempts {
		return ctx
	}
	return deadline.WithPatience(ctx, b.jobs[0].ctx, &b.c.advances)
}
