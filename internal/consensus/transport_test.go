package consensus

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// If this fails, a follower that lacks many large entries is sent more than a
// call may carry, over and over.
func TestAppendIsBoundedByBytes(t *testing.T) {
	entries := func(sizes ...int) (q raft.AppendEntriesRequest) {
		for _, n := range sizes {
			q.Entries = append(q.Entries, &raft.Log{Data: make([]byte, n)})
		}
		return q
	}
	const m = 1 << 20
	for _, c := range []struct {
		q    raft.AppendEntriesRequest
		want int
	}{
		{entries(), 0}, {entries(5 * m), 1}, {entries(5*m, 1), 1}, {entries(1, 5*m), 1},
		{entries(m, m, m, m), 4}, {entries(m, m, m, m, 1), 4}, {entries(1, 2, 3), 3},
	} {
		if trim(&c.q); len(c.q.Entries) != c.want {
			t.Errorf("%d entries left, want %d", len(c.q.Entries), c.want)
		}
	}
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

// If this fails, an idle group costs twice as much, or a follower whose disk
// hangs hears nothing and stands for election, or one learns late of a commit.
func TestCallsThatSayNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		w.propose(l, "x")
		pass(1001 * time.Millisecond) // not when appends are due
		id := raft.ServerID(w.others(l)[0])
		sent := func(prev, commit uint64) bool {
			q := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte(l.c.ID), Addr: []byte(l.c.ID)},
				Term: l.Term(), PrevLogEntry: prev, PrevLogTerm: l.Term(), LeaderCommitIndex: commit}
			return l.trans.AppendEntries(id, raft.ServerAddress(id), q, new(raft.AppendEntriesResponse)) != nil // it is cut off
		}
		last := l.raft.LastIndex()
		w.cut(l.c.ID, string(id))
		l.trans.note(id, l.Term(), progress{match: last, commit: last - 1, sent: time.Now()})
		if sent(last, last-1) {
			t.Error("a call was sent that says what the append of just now has said")
		}
		if !sent(last, last) || !sent(last-1, last-1) {
			t.Error("a new commit index, or a comparison of the logs, was left out")
		}
		pass(l.trans.quiet)
		if !sent(last, last-1) {
			t.Error("an empty append was left out for too long")
		}
		if sent(0, 0) {
			t.Error("a heartbeat was sent in place of an append")
		}
		if !sent(0, 0) {
			t.Error("no heartbeat though no append has succeeded for a while")
		}
		w.heal()
	})
}

// loneTransport is a transport without a replica: it follows in every term, leaves none,
// and takes all entries.
func loneTransport(c Config) *transport {
	return newTransport(c, new(syncing), func(uint64) bool { return true }, func(uint64) bool { return false }, noVoters, func(any) bool { return true })
}

func noVoters() []raft.ServerID { return nil }
