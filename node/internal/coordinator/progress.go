package coordinator

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/txn"
	"shardkv/node/internal/budget"
)

const (
	// largeAttempts is how many attempts of a large transaction get more time as they make progress.
	// Those that fail within failureGap count as one, such as when they meet the locks of the last.
	largeAttempts = 5
	failureGap    = time.Second

	// A request of largeRequest bytes, each key counting keyWeight, is costly to send again. It
	// waits for memory or its turn up to largeWaits times in an attempt, each for half a timeout.
	largeRequest = 8 << 20
	keyWeight    = 512
	largeWaits   = 24

	// followMost is how long a transaction gets more time because those that hold its keys make progress.
	followMost = time.Minute
)

// extend gives the batch so many timeouts from now.
func (b *batch) extend(ctx context.Context, timeouts int) {
	if b.largeFailures >= largeAttempts {
		return
	}
	extend(ctx, timeouts)
	for _, j := range b.jobs {
		if j.state == pending || j.state == executed {
			extend(j.ctx, timeouts)
		}
	}
}

func (b *batch) countLargeFailure() {
	if time.Since(b.failedAt) >= failureGap {
		b.largeFailures, b.failedAt = b.largeFailures+1, time.Now()
	}
}

// ahead is what a batch has seen of the large transactions that hold its keys.
type ahead struct {
	mark         int // txn.Attempt.Ahead
	since, moved time.Time
}

// follow gives the batch more time if the holders of its keys have made progress. It returns the
// error that describes them.
func (b *batch) follow(ctx context.Context, mark int) error {
	switch now, seen := time.Now(), &b.ahead; {
	case seen.since.IsZero():
		*seen = ahead{mark, now, now}
	case mark != seen.mark:
		if seen.mark, seen.moved = mark, now; now.Sub(seen.since) < followMost {
			b.extend(ctx, txn.CopyTimeouts) // as long as the holder may have
		}
	case now.Sub(seen.moved) >= recoverAfter:
		return txn.ErrStuck
	}
	for _, j := range b.jobs {
		j.behind = true
	}
	return txn.ErrBehind
}

// patiently returns the context of a large transaction's waits for memory and for its turn.
func (b *batch) patiently(ctx context.Context) context.Context {
	if len(b.jobs) > 1 || b.largeFailures >= largeAttempts {
		return ctx
	}
	return budget.WithPatience(ctx, b.c.whileOthersAdvance(ctx, b.jobs[0].ctx))
}

// whileOthersAdvance returns the budget.WithPatience of a large request. It goes on waiting unless
// two waits in a row saw no progress of the node's large transactions.
func (c *Coordinator) whileOthersAdvance(deadlines ...context.Context) func() bool {
	var mu sync.Mutex
	seen, waits, idle := c.advances.Load(), 0, 0
	return func() bool {
		mu.Lock()
		defer mu.Unlock()
		if now := c.advances.Load(); now != seen {
			seen, idle = now, 0
		} else {
			idle++
		}
		if waits++; waits >= largeWaits || idle >= 2 {
			return false
		}
		for _, ctx := range deadlines {
			extend(ctx, 1)
		}
		return true
	}
}
