package consensus

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/consensus/raftlog"
)

// If this fails, a follower that is down has its leader read its whole state
// again and again; or one that has come back waits for it.
func TestNoExportForAbsentFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l, all := lag(w)
		pass(time.Minute)
		m := w.machine(l.c.ID)
		if n := m.exports.Load(); n > 0 {
			t.Fatalf("%d exports for nobody", n)
		}
		w.start("c")
		start := time.Now()
		w.until(11*time.Second, "state on c", func() bool { return len(w.machine("c").commands()) == len(all) })
		if n := m.exports.Load(); n != 1 {
			t.Errorf("%d exports for one follower", n)
		}
		t.Log("a follower has its copy", time.Since(start), "after it came back")
	})
}

// If this fails, a follower gets a second copy when only the answer to the first was
// lost, or one that has a new leader gets one from the old.
func TestNoExportForWhoNeedsNone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		w.propose(l, "x")
		w.same("x")
		to, term := w.others(l)[0], l.Term()
		for in, success := range map[uint64]bool{term: true, term - 1: false} {
			meta, file, err := l.snaps.Open(stateID)
			if err != nil {
				t.Fatal(err)
			}
			q := &raft.InstallSnapshotRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte(l.c.ID), Addr: []byte(l.c.ID)},
				Term: in, LastLogIndex: meta.Index, LastLogTerm: meta.Term}
			var got raft.InstallSnapshotResponse
			if err := l.trans.InstallSnapshot(raft.ServerID(to), raft.ServerAddress(to), q, &got, file); err != nil || got.Term != term || got.Success != success {
				t.Errorf("in term %d of %d: %+v, %v", in, term, got, err)
			}
			if err := file.Close(); err != nil {
				t.Error(err)
			}
		}
		if n := w.machine(l.c.ID).exports.Load(); n > 0 {
			t.Errorf("%d exports for who needs none", n)
		}
	})
}

// If this fails, a follower whose snapshot takes long to write needs the next one as
// soon as it has it, for ever.
func TestLogWaitsForSnapshotBeingWritten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l, all := lag(w)
		m, written := w.machine(l.c.ID), make(chan struct{})
		m.during = sync.OnceFunc(func() {
			defer close(written)
			for range 3 {
				for range 2 * raftlog.MinTrailing {
					all = append(all, fmt.Sprint("v", len(all), strings.Repeat(".", 2<<10)))
					w.propose(l, all[len(all)-1])
				}
				if err := l.checkpoint(); err != nil {
					t.Error(err)
				}
			}
		})
		w.start("c")
		<-written
		w.until(15*time.Second, "state on c", func() bool { return len(w.machine("c").commands()) == len(all) })
		if n := m.exports.Load(); n != 1 {
			t.Errorf("%d exports for one follower", n)
		}
	})
}

// If this fails, a follower that takes long to install a snapshot, even longer than
// its sender waits, is sent one after the other for as long as there are writes.
func TestSlowInstallation(t *testing.T) {
	t.Parallel()
	for slow, bound := range map[time.Duration]time.Duration{3 * time.Second: 10 * time.Second, 40 * time.Second: time.Minute} {
		t.Run(slow.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				l, _ := lag(w)
				tune := w.tune
				w.tune = func(c *Config) {
					tune(c)
					c.Machine.(*machine).slow = slow
				}
				w.start("c")
				w.until(bound, "state on c", func() bool {
					pass(100 * time.Millisecond)
					w.propose(l, "more")
					behind, known := l.Lag("c")
					return known && behind < 3
				})
				if n := w.machine(l.c.ID).exports.Load(); n != 1 {
					t.Errorf("%d exports for one follower", n)
				}
			})
		})
	}
}

// If this fails, a follower never catches up while more is written than the log can keep
// for as long as a snapshot takes at snapshotRate.
func TestSnapshotUnderManyWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tune = func(c *Config) { c.Bounds = Bounds{SegmentBytes: 1 << 20, TrailingBytes: 64 << 10} }
		l := w.form("a", "b", "c")
		behind := w.others(l)[0]
		w.stop(behind)
		write := func(n, size int) {
			for range n {
				w.propose(l, strings.Repeat("x", size))
			}
		}
		write(8, 1<<20) // 0.3 s at snapshotRate
		write(2*raftlog.MinTrailing, 16<<10)
		if err := l.checkpoint(); err != nil {
			t.Fatal(err)
		}
		w.start(behind)
		w.until(5*time.Second, "state on "+behind, func() bool {
			write(6, 64<<10) // every 5 ms
			if n := w.machine(l.c.ID).exports.Load(); n > 1 {
				t.Fatalf("%d exports for one follower", n)
			}
			lag, known := l.Lag(behind)
			return known && lag <= maxBatchEntries
		})
		if n := w.machine(l.c.ID).exports.Load(); n != 1 {
			t.Errorf("%d exports for one follower", n)
		}
	})
}
