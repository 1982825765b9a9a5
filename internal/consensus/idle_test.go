package consensus

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// If this fails, a client of an idle group waits until an append has rested, or the
// followers learn late of what it wrote.
func TestIdleGroupAnswersAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		term := l.Term()
		var want []string
		for i := range 60 {
			pass(time.Second + time.Duration(i)*5*time.Millisecond)
			want = append(want, fmt.Sprint(i))
			start := time.Now()
			w.propose(l, want[i])
			if took := time.Since(start); took > 0 {
				t.Errorf("proposal %d took %v", i, took)
			}
			w.same(want...)
			if took := time.Since(start); took > 2*l.c.Timing.Commit+10*time.Millisecond {
				t.Errorf("the followers learn of proposal %d after %v", i, took)
			}
		}
		if now := w.leader(); now != l || l.Term() != term {
			t.Errorf("%s leads in term %d after an idle time", now.c.ID, l.Term())
		}
	})
}

// If this fails, an idle leader reads its log from the disk for every append, or keeps all
// of its cache.
func TestIdleLeaderReadsNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		faults := w.withFaults()
		l := w.form("a", "b", "c")
		w.propose(l, "x")
		w.propose(l, "y")
		pass(3 * l.c.Timing.IdleSnapshot)
		reads := &faults[l.c.ID].reads
		before := reads.Load()
		if pass(time.Second); reads.Load() != before {
			t.Errorf("%d entries read in a second", reads.Load()-before)
		}
		if cached(l, faults[l.c.ID], l.raft.LastIndex()-1) {
			t.Error("the cache has more than the newest entry")
		}
	})
}

// If this fails, each replica holds megabytes of entries that nobody reads again, or replication
// reads from the disk what it has just written.
func TestCacheKeepsWhatIsStillRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		faults := w.withFaults()
		l := w.form("a", "b", "c")
		w.propose(l, "first")
		w.same("first")
		reads := func() (n int64) {
			for _, f := range faults {
				n += int64(f.reads.Load())
			}
			return n
		}
		before := reads()
		for range 10 * maxBatchEntries {
			w.propose(l, "x")
			pass(time.Millisecond)
		}
		if n := reads() - before; n != 0 {
			t.Errorf("%d entries were read from files", n)
		}
		for id := range faults {
			r := w.replicas[id]
			if cached(r, faults[id], r.raft.LastIndex()-4*maxBatchEntries) {
				t.Errorf("%s still holds an entry that all have applied", id)
			}
		}
	})
}

// If this fails, each entry costs both followers an append, or a write waits for one that
// rests though the other is gone.
func TestSpareFollowerRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, appends := newWorld(t), map[string]*atomic.Int32{}
		w.tune = func(c *Config) {
			n := new(atomic.Int32)
			appends[c.ID] = n
			c.Metrics.Stored = func(time.Duration, int, int) { n.Add(1) }
		}
		l := w.form("a", "b", "c")
		write := func(n int, bound time.Duration) {
			for i := range n {
				start := time.Now()
				w.propose(l, fmt.Sprint(i))
				if took := time.Since(start); took > bound {
					t.Errorf("write %d took %v, want at most %v", i, took, bound)
				}
				pass(1010 * time.Microsecond) // never when a rest ends: timers of one instant run in any order
			}
		}
		write(10, 0)
		for _, n := range appends {
			n.Store(0)
		}
		write(100, 0)
		followers := w.others(l)
		slices.SortFunc(followers, func(a, b string) int { return int(appends[a].Load() - appends[b].Load()) })
		spare, quick := appends[followers[0]].Load(), appends[followers[1]].Load()
		if quick < 80 || spare > 10 {
			t.Errorf("100 entries took %d appends of one follower and %d of the other", quick, spare)
		}
		w.cut(l.c.ID, followers[1])
		write(1, 2*batchStep)
		write(10, 0)
	})
}

// cached reports whether an entry is read without a file.
func cached(r *Replica, f *faulty, index uint64) bool {
	before := f.reads.Load()
	return r.log.GetLog(index, new(raft.Log)) == nil && f.reads.Load() == before
}
