package snapshot

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/consensus/raftlog"
)

// export returns a snapshot that is prepared and not sent yet.
func (r *rig) export() *Export {
	_, file, err := r.Open(stateID)
	r.must(err)
	e := file.(*Export)
	r.must(e.Prepare(new(raft.InstallSnapshotRequest)))
	return e
}

// load applies entries, compacts the log as after a checkpoint, and returns its first index.
func (r *rig) load(n, size int) uint64 {
	r.apply(n, size)
	r.must(r.c.Log.DeleteRange(1, r.applied-raftlog.MinTrailing))
	first, err := r.c.Log.FirstIndex()
	r.must(err)
	return first
}

// If this fails, a follower that gets a snapshot under load needs the next one at once, or
// the log waits for it without a bound.
func TestLogWaitsForSnapshotBeingSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1<<20)
		e := r.export()
		if first := r.load(200, 16<<10); first > e.meta.Index {
			t.Fatalf("compacted to %d while the snapshot at %d is sent", first, e.meta.Index)
		}
		r.load(400, 16<<10)
		if n := r.c.Log.Sizes().Total(); n > 2*catchUpFactor*r.c.TrailingBytes {
			t.Fatalf("%d bytes of log", n)
		}
		r.must(e.Close())
		<-time.After(2 * catchUpGrace)
		if first := r.load(30, 16<<10); r.applied-first >= raftlog.MinTrailing {
			t.Fatalf("the log has %d to %d long after", first, r.applied)
		}
	})
}

// If this fails, a follower whose snapshot takes minutes never catches up.
func TestLogWaitsForLargeSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 64<<10)
		e := r.export()
		e.size.Store(8 << 20)
		load := func(when string) {
			if first := r.load(4*raftlog.MinTrailing, 8<<10); first > e.meta.Index {
				t.Errorf("%s: compacted to %d, the snapshot is at %d", when, first, e.meta.Index)
			}
		}
		load("while it is sent")
		<-time.After(10 * catchUpGrace)
		r.must(e.Close())
		<-time.After(5 * catchUpGrace)
		load("while its receiver catches up")
	})
}

// If this fails, a follower that pauses for seconds needs a whole snapshot, or the log
// waits for it without a bound.
func TestLogWaitsForSlowFollower(t *testing.T) {
	r := newRig(t, 64<<20)
	match := r.applied
	r.apply(4*raftlog.MinTrailing, 2<<10)
	hi := r.applied - raftlog.MinTrailing
	expect := func(what string, want uint64) {
		if got := r.CompactLimit(hi, r.applied); got != want {
			t.Errorf("%s: compacted to %d, want %d", what, got, want)
		}
	}
	expect("no live follower", hi)
	r.c.Slowest = func() uint64 { return match }
	expect("a slow one", match-1)
	r.c.TrailingBytes = 1
	expect("one that lacks too much", hi)
}
