package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// loneLeader is the transport of a leader in term 1 whose follower "f" is always cut off: a
// call that is sent fails.
type loneLeader struct {
	*Transport
	t *testing.T
}

func newLoneLeader(t *testing.T) loneLeader {
	tr := New(testConfig("l", newPipes(nil)))
	t.Cleanup(func() { tr.Close() })
	return loneLeader{tr, t}
}

// hear has the follower answer an append up to an entry that is committed.
func (r loneLeader) hear(index uint64) {
	r.recordProgress("f", 1, progress{match: index, commit: index, sent: time.Now()})
}

// expect makes a call that says no more than that entries up to index are committed.
func (r loneLeader) expect(what string, index uint64, sent bool, least, most time.Duration) {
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
func TestHeartbeatsAreDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, down := newLoneLeader(t), make(chan struct{})
		r.Down = down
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
func TestEmptyAppendsAreDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, leads := newLoneLeader(t), true
		r.Leads = func(uint64) bool { return leads }
		r.Appended(1, 0)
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
			r.Appended(2, 0)
		}()
		r.expect("an entry comes", 1, false, time.Millisecond, time.Millisecond)
		r.expect("there is an entry to send", 1, false, 0, 0)
	})
}

// If this fails, a spare follower falls far behind, or readers wait for it.
func TestBatchDelayEnds(t *testing.T) {
	trickle := func(r loneLeader) {
		for i := range maxBatchDelay/(batchIdle-batchStep) + 1 {
			time.AfterFunc(i*(batchIdle-batchStep), func() { r.Appended(2+uint64(i), 1); r.hear(2 + uint64(i)) })
		}
	}
	for name, c := range map[string]struct {
		meanwhile func(loneLeader)
		steps     time.Duration
	}{
		"nothing happens":     {func(loneLeader) {}, 2},
		"the other keeps up":  {trickle, maxBatchDelay / batchStep},
		"no more comes":       {func(r loneLeader) { r.Appended(2, 1); r.hear(2) }, 2 + batchIdle/batchStep},
		"the other is silent": {func(r loneLeader) { r.Appended(2, 1) }, 2},
		"many entries":        {func(r loneLeader) { r.Appended(2+maxBatchEntries, 1) }, 1},
		"many bytes":          {func(r loneLeader) { r.Appended(2, maxBatchBytes+1) }, 1},
		"followers read":      {func(r loneLeader) { r.NoteFollowerRead() }, 1},
		"a transfer":          {func(r loneLeader) { r.urgent.Add(1) }, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newLoneLeader(t)
			r.Leads = func(uint64) bool { return true }
			r.Voters = func() []raft.ServerID { return []raft.ServerID{"l", "f", "spare"} }
			r.Appended(1, 1)
			r.hear(1)
			time.AfterFunc(batchStep/2, func() { c.meanwhile(r) })
			start := time.Now()
			if r.delayForBatch("spare", 1, 1, 0); time.Since(start) != c.steps*batchStep {
				t.Errorf("%s: rested for %v, want %v", name, time.Since(start), c.steps*batchStep)
			}
		})
	}
}

// If this fails, a slow append keeps entries waiting for long, or readers at all.
func TestBatchStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoneLeader(t)
		r.Leads = func(uint64) bool { return false } // one step each
		expect := func(took, want time.Duration) {
			start := time.Now()
			if r.delayForBatch("spare", 1, 1, took); time.Since(start) != want {
				t.Errorf("after an append of %v: a step of %v, want %v", took, time.Since(start), want)
			}
		}
		expect(batchStep, batchStepFactor*batchStep)
		expect(time.Second, maxBatchStep)
		r.NoteFollowerRead()
		expect(time.Second, batchStep)
	})
}
