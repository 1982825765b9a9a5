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

// resting is the transport of a leader in term 1 whose follower "f" is always cut off: a
// call that is sent fails.
type resting struct {
	*transport
	t *testing.T
}

func newResting(t *testing.T) resting {
	c, err := newWorld(t).config("l").withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	tr := loneTransport(c)
	t.Cleanup(func() { tr.Close() })
	return resting{tr, t}
}

// hear has the follower answer an append up to an entry that is committed.
func (r resting) hear(index uint64) {
	r.note("f", 1, progress{match: index, commit: index, sent: time.Now()})
}

// expect makes a call that says no more than that entries up to index are committed.
func (r resting) expect(what string, index uint64, sent bool, least, most time.Duration) {
	r.t.Helper()
	q := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: index, PrevLogTerm: min(index, 1), LeaderCommitIndex: index}
	start := time.Now()
	err := r.AppendEntries("f", "f", q, new(raft.AppendEntriesResponse))
	if took := time.Since(start); (err != nil) != sent || took < least || took > most {
		r.t.Errorf("%s: %v after %v, want it sent: %v, after %v to %v", what, err, took, sent, least, most)
	}
}

// If this fails, the heartbeats of an idle group wake its leader many times a
// second for nothing, or a follower whose disk hangs hears nothing in time, or a
// replica waits for them when it closes.
func TestHeartbeatsRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, down := newResting(t), make(chan struct{})
		r.down = down
		r.hear(1)
		go func() {
			for range 10 {
				pass(r.quiet)
				r.hear(1)
			}
		}()
		r.expect("while appends succeed, and then for a while", 0, false, 12*r.quiet, 12*r.quiet)
		r.expect("then", 0, true, 0, 0)
		r.hear(1)
		go func() {
			pass(time.Millisecond)
			close(down)
		}()
		r.expect("at the end of the replica", 0, false, time.Millisecond, time.Millisecond)
	})
}

// If this fails, the appends of an idle group wake its leader more often than the
// follower has to hear of it, or the follower hears too late, or from one that leads
// no more, or the library cannot send what there is to say.
func TestAppendsRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, leads := newResting(t), true
		r.leads = func(uint64) bool { return leads }
		r.appended(1, 0)
		for range 20 {
			r.hear(1)
			r.expect("idle", 1, true, r.quiet/2, 2*r.quiet)
			pass(7 * time.Millisecond)
		}
		leads = false
		r.hear(1)
		r.expect("no leader any more", 1, false, r.quiet/2, 2*r.quiet)
		r.hear(1)
		go func() {
			pass(time.Millisecond)
			r.appended(2, 0)
		}()
		r.expect("an entry comes", 1, false, time.Millisecond, time.Millisecond)
		r.expect("there is an entry to send", 1, false, 0, 0)
	})
}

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
		if l.journal.recent.get(l.raft.LastIndex()-1) != nil {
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
		for range 10 * spareLag {
			w.propose(l, "x")
			pass(time.Millisecond)
		}
		if n := reads() - before; n != 0 {
			t.Errorf("%d entries were read from files", n)
		}
		for id := range faults {
			r := w.replicas[id]
			if r.journal.recent.get(r.raft.LastIndex()-4*spareLag) != nil {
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
		write(1, 2*spareStep)
		write(10, 0)
	})
}

// If this fails, a spare follower falls far behind, or readers wait for it.
func TestSpareRestEnds(t *testing.T) {
	trickle := func(r resting) {
		for i := range spareRest/(spareLull-spareStep) + 1 {
			time.AfterFunc(i*(spareLull-spareStep), func() { r.appended(2+uint64(i), 1); r.hear(2 + uint64(i)) })
		}
	}
	for name, c := range map[string]struct {
		meanwhile func(resting)
		steps     time.Duration
	}{
		"nothing happens":     {func(resting) {}, 2},
		"the other keeps up":  {trickle, spareRest / spareStep},
		"no more comes":       {func(r resting) { r.appended(2, 1); r.hear(2) }, 2 + spareLull/spareStep},
		"the other is silent": {func(r resting) { r.appended(2, 1) }, 2},
		"many entries":        {func(r resting) { r.appended(2+spareLag, 1) }, 1},
		"many bytes":          {func(r resting) { r.appended(2, spareBytes+1) }, 1},
		"followers read":      {func(r resting) { (&Replica{trans: r.transport}).NoteFollowerRead() }, 1},
		"a transfer":          {func(r resting) { r.urgent.Add(1) }, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newResting(t)
			r.leads = func(uint64) bool { return true }
			r.voters = func() []raft.ServerID { return []raft.ServerID{"l", "f", "spare"} }
			r.appended(1, 1)
			r.hear(1)
			time.AfterFunc(spareStep/2, func() { c.meanwhile(r) })
			start := time.Now()
			if r.restSpare("spare", 1, 1, 0); time.Since(start) != c.steps*spareStep {
				t.Errorf("%s: rested for %v, want %v", name, time.Since(start), c.steps*spareStep)
			}
		})
	}
}

// If this fails, a slow append keeps entries waiting for long, or readers at all.
func TestSpareStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResting(t)
		r.leads = func(uint64) bool { return false } // one step each
		expect := func(took, want time.Duration) {
			start := time.Now()
			if r.restSpare("spare", 1, 1, took); time.Since(start) != want {
				t.Errorf("after an append of %v: a step of %v, want %v", took, time.Since(start), want)
			}
		}
		expect(spareStep, spareTimes*spareStep)
		expect(time.Second, spareStepMost)
		(&Replica{trans: r.transport}).NoteFollowerRead()
		expect(time.Second, spareStep)
	})
}
