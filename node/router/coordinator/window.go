package coordinator

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"shardkv/internal/txn"
	"shardkv/node/router/deadline"
)

// Commits of largeCommit bytes or more pass a window, a few at a time. If all began at once, each would hold its
// locks behind the others' Prepares until recovery aborts it. One with many keys counts twice,
// which bounds the memory that the locks of a node's large commits take in each replica.
//
// No gate can do this, since only the run of a script shows how much it writes.
const (
	largeCommit                 = 256 << 10
	commitUnderWay              = 4 << 20 // a larger one goes in parts
	windowBytes                 = 12 << 20
	errLargeCommits txn.Refusal = "TRYAGAIN overloaded: too many large transactions wait on this node"
)

// windowOf returns the window of an attempt that is about to commit, and the bytes that it takes there.
func (c *Coordinator) windowOf(a *txn.Attempt) (window *semaphore.Weighted, bytes int64) {
	window = c.large
	bytes = int64(a.Written())
	if bytes > commitUnderWay {
		window = c.huge
		bytes = commitUnderWay
	}
	if a.LockMemory() > txn.MaxLockMemory/3 {
		bytes *= 2
	}
	return window, bytes
}

// enterWindow waits as long as a request does for memory. While other large attempts advance, this one keeps its keys.
func (c *Coordinator) enterWindow(ctx context.Context, a *txn.Attempt, window *semaphore.Weighted, bytes int64) bool {
	ctx, stop := deadline.ForWait(ctx)
	defer stop()
	entered := make(chan bool, 1)
	go func() { entered <- window.Acquire(ctx, bytes) == nil }()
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
