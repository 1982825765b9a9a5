package raftnet

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// If this fails, one call carries more than fits its timeout.
func TestTrim(t *testing.T) {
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
}

// If this fails, an idle group costs twice as much, or a follower whose disk
// hangs hears nothing and stands for election, or one learns late of a commit.
func TestCallsThatSayNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const id, last = "f", 5
		r := newLoneLeader(t)
		sent := func(prev, commit uint64) bool {
			q := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: prev, PrevLogTerm: 1, LeaderCommitIndex: commit}
			return r.AppendEntries(id, raft.ServerAddress(id), q, new(raft.AppendEntriesResponse)) != nil // it is cut off
		}
		r.recordProgress(id, 1, progress{match: last, commit: last - 1, sent: time.Now()})
		if sent(last, last-1) {
			t.Error("a call was sent that says what the append of just now has said")
		}
		if !sent(last, last) || !sent(last-1, last-1) {
			t.Error("a new commit index, or a comparison of the logs, was left out")
		}
		pass(r.quiet)
		if !sent(last, last-1) {
			t.Error("an empty append was left out for too long")
		}
		if sent(0, 0) {
			t.Error("a heartbeat was sent in place of an append")
		}
		if !sent(0, 0) {
			t.Error("no heartbeat though no append has succeeded for a while")
		}
	})
}

// If this fails, the log is kept for a follower that is gone, or not for one that is slow.
func TestSlowest(t *testing.T) {
	r := newLoneLeader(t)
	expect := func(what string, want uint64) {
		if got := r.Slowest(); got != want {
			t.Errorf("%s: %d, want %d", what, got, want)
		}
	}
	r.recordProgress("f", 1, progress{match: 7, sent: time.Now().Add(-slowFollowerTimeout)})
	expect("stalled", math.MaxUint64)
	r.recordProgress("f", 1, progress{match: 7, sent: time.Now().Add(-slowFollowerTimeout / 2)})
	expect("slow", 7)
	r.heartbeatFailed("f", 1)
	expect("unreachable", math.MaxUint64)
}
