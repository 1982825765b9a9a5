package consensus

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// If this fails, a follower that lacks many large entries is sent more than a
// call may carry, over and over.
func TestAppendIsBoundedByBytes(t *testing.T) {
	t.Parallel()
	const m = 1 << 20
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		away := w.others(l)[0]
		w.stop(away)
		for range 12 {
			w.propose(l, strings.Repeat("x", m))
		}
		w.start(away)
		w.same(w.machine(l.c.ID).commands()...)
	})
}

// If this fails, a follower that cannot truncate its log applies entries that
// were never committed.
func TestUncommittedTailIsNeverApplied(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		faults := w.withFaults()
		old := w.form("a", "b", "c")
		var want []string
		add := func(r *Replica, cmd string, n int) {
			for range n {
				want = append(want, cmd)
				w.propose(r, cmd)
			}
		}
		add(old, strings.Repeat("x", 1<<20), 10)
		w.same(want...)
		for _, id := range w.others(old) {
			w.cut(old.c.ID, id)
		}
		for range 4 {
			go old.Propose(context.Background(), []byte("never committed"))
		}
		next := w.leader(old.c.ID)
		add(next, "committed", 20)
		faults[old.c.ID].keepTail.Store(6)
		w.heal()
		w.same(want...)
		if n := faults[old.c.ID].fired.Load(); n < 6 {
			t.Fatalf("the fault fired %d times", n)
		}
	})
}

// mend ends what cut did between a and each of the others.
func (w *world) mend(a string, others ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, b := range others {
		delete(w.cuts, [2]string{a, b})
		delete(w.cuts, [2]string{b, a})
	}
}

// If this fails, one that led sends a follower, which has not heard of the next
// leader, an append whose parts are of two logs. That follower then has the last entry
// of the next leader behind one that was never committed, and applies it.
func TestAppendOfTwoLogs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		faults := w.withFaults()
		tune := w.tune
		w.tune = func(c *Config) { tune(c); c.Bounds.CacheBytes = 1 } // all is read from the files
		old := w.form("a", "b", "c", "d", "e")
		w.propose(old, "x")
		w.same("x")
		others := w.others(old)
		behind, majority := others[0], others[1:]
		for _, id := range majority {
			w.cut(old.c.ID, id)
			w.cut(behind, id)
		}
		go old.Propose(context.Background(), []byte("never committed"))
		w.until(time.Second, "entry on "+behind, func() bool { return has(w.replicas[behind], "never committed") })
		f := faults[old.c.ID]
		f.hold.Store(old.raft.LastIndex() + 1)
		go old.Propose(context.Background(), []byte("nor this"))
		w.until(time.Second, "append that is half read", func() bool { synctest.Wait(); return f.fired.Load() > 0 })
		f.hold.Store(0)
		w.cut(old.c.ID, behind)

		next := w.leader(old.c.ID, behind)
		w.propose(next, "y")
		w.mend(old.c.ID, majority...)
		w.until(10*time.Second, "former leader that follows", func() bool { return len(w.machine(old.c.ID).commands()) == 2 })
		w.mend(old.c.ID, behind)
		close(f.hang) // it reads on
		synctest.Wait()
		w.stop(next.c.ID) // its successor compares the logs from its own end on
		w.heal()
		w.propose(w.leader(), "z")
		w.same("x", "y", "z")
	})
}

// If this fails, a leader that was replaced appends entries in the term of the next
// one, whose log has others in their place (hashicorp/raft#695).
func TestReplacedLeaderAppendsNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		w.propose(l, "x")
		w.same("x")
		synctest.Wait()
		next, last := w.replicas[w.others(l)[0]], l.raft.LastIndex()
		q := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte(next.c.ID), Addr: []byte(next.c.ID)}, Term: l.Term() + 1}
		if err := next.trans.Endpoint.AppendEntries(raft.ServerID(l.c.ID), raft.ServerAddress(l.c.ID), q, new(raft.AppendEntriesResponse)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		err := l.raft.Apply([]byte("y"), time.Second).Error() // of a proposer that has seen it lead
		if !errors.Is(err, raft.ErrNotLeader) || l.raft.LastIndex() != last {
			t.Errorf("%v; the log ends at %d, it ended at %d", err, l.raft.LastIndex(), last)
		}
	})
}
