package consensus

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/diskspace"
)

const plenty = 1 << 40

// withSpace sets what is free on the disks of all that are started from now on.
func (w *world) withSpace(free map[string]*atomic.Int64) {
	tune := w.tune
	w.tune = func(c *Config) {
		if tune != nil {
			tune(c)
		}
		n := free[c.ID]
		c.hooks.space = func(string) (int64, int64, error) { return n.Load(), plenty, nil }
	}
}

// If this fails, a snapshot needs space at its sender, or more than its size at its receiver, or
// takes the reserve there; or a refused one is tried without a pause, or goes unnoticed.
func TestSnapshotNeedsItsOwnSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		const size = 75 << 10
		free := map[string]*atomic.Int64{"a": {}, "b": {}, "c": {}}
		w.withSpace(free)
		l, all := lag(w)
		w.withSpace(free)
		free["c"].Store(diskspace.ForCopy(size * 9 / 10))
		c := w.start("c")
		if stalled := w.longest(l, "c", time.Minute, ""); stalled < 30*time.Second {
			t.Errorf("stalled for %v of a minute", stalled)
		}
		if n := w.machine(l.c.ID).exports.Load(); n == 0 || n > 20 {
			t.Errorf("%d exports in a minute", n)
		}
		if !c.Status().NoRoom || l.Status().NoRoom {
			t.Error("the status does not tell which disk lacks room")
		}
		free["c"].Store(diskspace.ForCopy(size * 11 / 10))
		pass(time.Second)
		w.same(all...)
		if c.Status().NoRoom {
			t.Error("it still lacks room")
		}
	})
}
