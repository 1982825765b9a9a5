package delta

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/shard"
)

// node has one shard with one key, and notes what it is told of its cut.
type node struct {
	idle, released atomic.Bool
}

func (n *node) post(_ context.Context, path string, in, out any) error {
	switch path {
	case backup.PathCut:
		*out.(*backup.Cut) = backup.Cut{ID: 1, Shards: 1, Lasting: true, Sources: []backup.Source{{GID: 1, Shards: []shard.ID{0}}}}
	case backup.PathRenew:
		n.idle.Store(in.(backup.Cut).Idle)
	case backup.PathRelease:
		n.released.Store(true)
	}
	return nil
}

func (n *node) pin(t *testing.T) *Cut {
	c, err := Pin(t.Context(), n.post, false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestStalledCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lasting := new(node)
		lasting.pin(t)
		<-time.After(idleAfter / 2)
		if lasting.idle.Load() || lasting.released.Load() {
			t.Error("a short pause counts as a stall")
		}
		<-time.After(idleAfter)
		if !lasting.idle.Load() || lasting.released.Load() {
			t.Error("the lasting cut is not renewed as idle")
		}
	})
}
