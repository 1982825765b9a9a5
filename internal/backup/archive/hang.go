package archive

import (
	"context"
	"sync/atomic"
	"time"
)

// hangingKey is that of an *atomic.Int32 in a follower's context. It counts the calls of a folder that have lasted for
// leaseExpiry. Nothing can end those, so the follower stops its heartbeats meanwhile, and another takes over.
type hangingKey struct{}

func hangs(ctx context.Context) bool {
	hanging, ok := ctx.Value(hangingKey{}).(*atomic.Int32)
	return ok && hanging.Load() > 0
}

// watchCall precedes a call of a folder.
func watchCall(ctx context.Context) (done func()) {
	hanging, ok := ctx.Value(hangingKey{}).(*atomic.Int32)
	if !ok {
		return func() {}
	}
	timer := time.AfterFunc(leaseExpiry, func() { hanging.Add(1) })
	return func() {
		if !timer.Stop() {
			hanging.Add(-1)
		}
	}
}
