package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/version"
)

// diskSnapshot copies the disks of stopped replicas, and returns a function that puts them back.
func (w *world) diskSnapshot(ids ...string) (restore func()) {
	copies, saved := w.t.TempDir(), map[string][]byte{}
	copyDir := func(to, from string) {
		if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
			w.t.Fatal(err)
		}
	}
	for _, id := range ids {
		copyDir(filepath.Join(copies, id), filepath.Join(w.dir, id))
		saved[id] = w.disks[id].saved
	}
	return func() {
		for _, id := range ids {
			copyDir(filepath.Join(w.dir, id), filepath.Join(copies, id))
			w.disks[id].saved = saved[id]
		}
	}
}

func (w *world) each(do func(id string), ids ...string) {
	for _, id := range ids {
		do(id)
	}
}

func (w *world) startAll(ids ...string) { w.each(func(id string) { w.start(id) }, ids...) }

func (w *world) proposeMany(prefix string, n int) (commands []string) {
	leader := w.leader()
	for i := range n {
		commands = append(commands, fmt.Sprint(prefix, i))
		w.propose(leader, commands[i])
	}
	pass(time.Second) // The followers learn of the commit.
	return commands
}

// rollback is one way in which a and b lose what c has.
type rollback struct {
	elections   int  // after the snapshot, before the lost writes; with 1, the terms are equal
	skipsTerms  bool // before those, elections fail, so that no term is in both logs
	lost, later int  // writes before and after the return of a and b
	killed      bool // no machine has a checkpoint
	leaderless  bool // c returns while a and b restart
	version     version.Cluster
}

const compacted = 400 // so many writes push the earlier ones out of the log

func (c rollback) run(t *testing.T) {
	w := newWorld(t)
	w.tune = func(config *Config) {
		config.Version = func() version.Cluster { return c.version }
		if max(c.lost, c.later) >= compacted {
			config.Bounds.SnapshotEntries, config.Bounds.TrailingEntries = 50, 50
		}
	}
	stop := func(id string) {
		if !c.killed {
			w.machine(id).Checkpoint()
		}
		w.stop(id)
	}
	w.form("a", "b", "c")
	for w.leader().c.ID != "c" { // So c can keep its term while the others are copied.
		w.leader().Transfer(t.Context(), "c")
		pass(time.Second)
	}
	want := w.proposeMany("old", 5)
	var restores []func()
	for _, id := range []string{"a", "b"} {
		stop(id)
		restores = append(restores, w.diskSnapshot(id))
		w.start(id)
		pass(time.Second)
	}
	if c.skipsTerms {
		q := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("c")}, Term: w.leader().Term() + 10}
		if err := w.replicas["c"].trans.Endpoint.AppendEntries("a", "a", q, new(raft.AppendEntriesResponse)); err != nil {
			t.Fatal(err)
		}
		pass(5 * time.Second)
	}
	for range c.elections {
		w.leader().Transfer(t.Context())
		pass(time.Second)
	}
	w.proposeMany("lost", c.lost)
	w.each(stop, "a", "b", "c")
	for _, restore := range restores {
		restore()
	}

	w.startAll("a", "b")
	want = append(want, w.proposeMany("later", c.later)...)
	if c.leaderless {
		w.each(stop, "a", "b")
		w.startAll("c", "b")
		pass(5 * time.Second)
		if w.replicas["c"].Status().Leading {
			t.Fatal("the diverged replica was ELECTED")
		}
		w.start("a")
	} else {
		w.start("c")
	}
	diverged := w.replicas["c"]
	before := diverged.History()
	w.until(10*time.Second, "VERDICT", func() bool { return diverged.Status().Failed != nil })
	introduced := c.version >= version.LogConflicts // Otherwise heartbeats reach it before the first append does.
	if err := diverged.Status().Failed; !errors.Is(err, ErrDiverged) || diverged.InTouchAt(time.Now()) && !c.leaderless && introduced {
		t.Fatalf("c has failed with %v, or would have served reads", err)
	}
	if after := diverged.History(); !slices.Equal(after.Terms, before.Terms) {
		t.Fatalf("the log of c was %v, and is %v", before, after)
	}
	w.stop("c")
	w.same(append(want, w.proposeMany("last", 1)...)...)
}

// Two replicas return from disk snapshots and take writes, and then the third returns with its newer disk.
func TestDivergedReplicaStops(t *testing.T) {
	for name, c := range map[string]rollback{
		"in a lower term":            {elections: 0, lost: 20, later: 40},
		"in the same term":           {elections: 1, lost: 20, later: 40},
		"in the same term, longer":   {elections: 1, lost: 40, later: 20},
		"in a higher term, longer":   {elections: 3, lost: 40, later: 20},
		"in a higher term, shorter":  {elections: 3, lost: 20, later: 40},
		"before any write":           {elections: 3, lost: 20},
		"killed in the same term":    {elections: 1, lost: 20, later: 40, killed: true},
		"as a candidate":             {elections: 3, lost: 40, later: 20, leaderless: true},
		"as a candidate, all killed": {skipsTerms: true, lost: 40, later: 1, leaderless: true, killed: true},
		"with its log compacted":     {elections: 3, lost: compacted, later: 20},
	} {
		c.version = version.LogConflicts
		t.Run(name, func(t *testing.T) { synctest.Test(t, c.run) })
	}
	t.Run("without introductions", func(t *testing.T) {
		synctest.Test(t, rollback{lost: 20, later: 40, version: version.Floor}.run)
	})
}

// These need what only the history's file remembers.
func TestHistoryOutlastsTheLog(t *testing.T) {
	for name, c := range map[string]rollback{
		"killed in a lower term":      {elections: 0, lost: 1, later: 40, killed: true},
		"in the same term, compacted": {elections: 1, lost: compacted, later: 2 * compacted, leaderless: true},
		"as a compacted candidate":    {elections: 20, lost: compacted, later: 20, leaderless: true},
	} {
		c.version = version.LogConflicts
		t.Run(name, func(t *testing.T) { synctest.Test(t, c.run) })
	}
}

// One replica that returns from a snapshot just catches up, unless it forms a majority with one that lags.
func TestOneReplicaReturnsFromSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.form("a", "b", "c")
		want := w.proposeMany("old", 5)
		w.stop("a")
		restore := w.diskSnapshot("a")
		w.start("a")
		want = append(want, w.proposeMany("kept", 5)...)
		w.stop("a")
		restore()
		w.start("a")
		w.same(want...)

		w.stop("b")
		w.proposeMany("lost", 5)
		w.each(w.stop, "a", "c")
		restore()
		w.startAll("a", "b")
		want = append(want, w.proposeMany("later", 2)...)
		c := w.start("c")
		w.until(10*time.Second, "verdict", func() bool { return errors.Is(c.Status().Failed, ErrDiverged) })
		w.stop("c")
		w.same(want...)
	})
}

// A leader that was replaced lacks committed entries too, but no majority confirms it.
func TestFormerLeaderStopsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tune = func(c *Config) { c.Timing.Election = 2 * time.Second } // The former leader lasts for some time.
		former := w.form("a", "b", "c")
		pass(time.Second)
		others := w.others(former)
		w.cut(former.c.ID, others[0])
		w.cut(former.c.ID, others[1])
		w.replicas[others[0]].trans.TimeoutNow("", raft.ServerAddress(others[1]),
			&raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(others[0])}}, new(raft.TimeoutNowResponse))
		w.propose(w.leader(former.c.ID), "x")
		w.mu.Lock()
		delete(w.cuts, [2]string{former.c.ID, others[0]}) // It can call, and hears of no new leader.
		w.mu.Unlock()
		if !former.Status().Leading {
			t.Fatal("the former leader has stepped down too soon")
		}
		pass(10 * time.Second)
		w.heal()
		w.same("x")
		for id, r := range w.replicas {
			if err := r.Status().Failed; err != nil {
				t.Errorf("%s has FAILED: %v", id, err)
			}
		}
	})
}

// A leader of release 0.8 does not introduce itself.
func TestCommittedEntryIsNeverOverwritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		r := w.form("a")
		w.propose(r, "x")
		st := r.Status()
		appendIn := func(term uint64) *raft.AppendEntriesRequest {
			return &raft.AppendEntriesRequest{Term: term, Entries: []*raft.Log{{Index: st.Applied, Term: term, Type: raft.LogNoop}}}
		}
		if !r.admit(appendIn(st.Term-1)) || !r.admit(appendIn(st.Term)) {
			t.Fatal("an outdated or a repeated append was not admitted")
		}
		if r.admit(appendIn(st.Term+1)) || !errors.Is(r.Status().Failed, ErrDiverged) {
			t.Fatalf("the replica has failed with %v", r.Status().Failed)
		}
	})
}
