package coordinator

import (
	"context"
	"errors"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/router/deadline"
)

const (
	// largeAttempts is how many attempts of a large transaction get more time as they make progress.
	// Those that fail within failureGap count as one, such as when they meet the locks of the last.
	largeAttempts = 5
	failureGap    = time.Second

	// observeFor is the time that a job needs to see whether the holder of its keys advances. It may
	// have used up most of its own in the queue for those keys.
	observeFor = time.Second

	// A job with a slower body or more undeclared keys stays alone. In a queue it would lose what its plan has learned.
	slowBody = 100 * time.Millisecond
	fewKeys  = 16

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

// follow gives each job more time if the holders of the keys have made progress. It returns the
// error that describes them.
func (b *batch) follow(mark int) error {
	if !b.ahead.Observe(mark) && b.ahead.Stalled() >= recoverAfter {
		return txn.ErrStuck
	}
	for _, j := range b.jobs {
		switch end, _ := j.ctx.Deadline(); {
		case j.ahead.Observe(mark) && b.largeFailures < largeAttempts:
			deadline.Progress(j.ctx, txn.CopyTimeouts) // as long as the holder may have
		case !j.behind && time.Until(end) < observeFor:
			deadline.Progress(j.ctx, 1)
		}
		j.behind = true
		j.mayRejoin = true
	}
	return txn.ErrBehind
}

// rejoin queues a job again that has waited alone for a long transaction, and now meets the others
// who did. Hundreds of them would run out of time if each had its own commit.
func (c *Coordinator) rejoin(j *job, used []kv.Key) {
	j.mayRejoin = false
	if len(j.keys) == 0 && len(used) <= fewKeys {
		j.keys = used
	}
	if len(j.keys) > 0 && !j.large {
		c.queues.run(j, c.runShared)
	}
	if j.state == isolated {
		j.state = pending
	}
}

// patiently returns the context of a large transaction's waits for memory and for its turn.
func (b *batch) patiently(ctx context.Context) context.Context {
	if len(b.jobs) > 1 || b.largeFailures >= largeAttempts {
		return ctx
	}
	return deadline.WithPatience(ctx, b.jobs[0].ctx, &b.c.advances)
}
