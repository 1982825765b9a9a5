package driver

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// endless are donors of which group 2 has a huge live shard, and group 3 a frozen one.
type endless struct{ *groups }

func (e endless) Chunks(ctx context.Context, gid shard.GID, epoch uint64, list []migrate.Place, maxBytes int) ([]byte, []machine.Chunk, error) {
	<-time.After(10 * time.Millisecond)
	raw, chunks, err := e.groups.Chunks(ctx, gid, epoch, list, maxBytes)
	if err == nil && gid == 2 {
		chunks[0].Live = true
	} else if err == nil {
		chunks = cut(list, 1, 0)
		raw = machine.AppendChunks(nil, chunks)
	}
	return raw, chunks, err
}

// notifying wakes its driver after each chunk, as a real group does.
type notifying struct {
	Group
	moved wake.Signal
}

func (n *notifying) Moved() <-chan struct{} { return n.moved.Next() }

func (n *notifying) TakeChunks(ctx context.Context, raw []byte) (migrate.Outcome, error) {
	defer n.moved.Wake()
	return n.Group.TakeChunks(ctx, raw)
}

func TestFrozenShardDoesNotWaitForLiveCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(1<<30, []shard.GID{2, 3}, []shard.GID{1, 1})
		for gid := shard.GID(2); gid <= 3; gid++ {
			_, stop := g.start(t, gid)
			defer stop()
		}
		var arrived atomic.Int64
		_, stop := g.start(t, 1, func(c *Config) {
			c.Pulls, c.Donors, c.Group = 1, endless{g}, &notifying{Group: c.Group}
			c.Metrics.Paused = func(time.Duration) { arrived.Add(1) }
		})
		defer stop()
		if pass(time.Second); arrived.Load() != 1 {
			t.Errorf("%d shards have arrived, want 1", arrived.Load())
		}
	})
}
