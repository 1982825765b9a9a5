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
	lasting        bool
	idle, released atomic.Bool
}

func (n *node) post(_ context.Context, path string, in, out any) error {
	switch path {
	case backup.PathCut:
		*out.(*backup.Cut) = backup.Cut{ID: 1, Shards: 1, Lasting: n.lasting, Sources: []backup.Source{{GID: 1, Shards: []shard.ID{0}}}}
	case backup.PathPage:
		rec := backup.Record{Key: []byte("k")}
		rec.Add([][]byte{[]byte("v")})
		*out.(*[]byte) = backup.Page{Cursor: backup.Cursor{Shards: 1}, Records: rec.Append(nil)}.Append(nil)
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
		lasting, plain := &node{lasting: true}, &node{}
		lasting.pin(t)
		plain.pin(t)
		<-time.After(idleAfter / 2)
		if lasting.idle.Load() || plain.released.Load() {
			t.Error("a short pause counts as a stall")
		}
		<-time.After(idleAfter)
		if !lasting.idle.Load() || lasting.released.Load() {
			t.Error("the lasting cut is not renewed as idle")
		}
		if !plain.released.Load() {
			t.Error("pins that no node limits are kept")
		}
	})
}

func TestCutsAreWholeBeforeVersion4(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var parent *Cut
		for range 2 {
			n := &node{}
			c := n.pin(t)
			err := c.EachPage(t.Context(), parent, c.Sources[0], func(backup.Page, uint) error { return nil })
			<-time.After(2 * renewInterval)
			if err != nil || !c.Whole() || c.Keys() != 1 || !n.released.Load() {
				t.Errorf("whole: %v, keys: %d, released: %v, error: %v", c.Whole(), c.Keys(), n.released.Load(), err)
			}
			parent = c
		}
	})
}
