package budget

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"

	"shardkv/node/router/deadline"
)

const windowBytes = 12 << 20

// Window lets large writes go to the log a few at a time, in order of arrival. It bounds time
// rather than memory: a small write waits behind a window of them at most. The zero value is empty.
type Window struct {
	once  sync.Once
	bytes *semaphore.Weighted
}

// Enter waits as long as Lease.Grow does. Leave must follow if it returns true.
func (w *Window) Enter(ctx context.Context, bytes int) bool {
	w.once.Do(func() { w.bytes = semaphore.NewWeighted(windowBytes) })
	ctx, stop := deadline.ForWait(ctx)
	defer stop()
	return w.bytes.Acquire(ctx, int64(min(bytes, windowBytes))) == nil
}

// Leave gives back what Enter took.
func (w *Window) Leave(bytes int) { w.bytes.Release(int64(min(bytes, windowBytes))) }
