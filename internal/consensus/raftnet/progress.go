package raftnet

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// progress is what a follower has, by the newest append that succeeded in this term.
type progress struct {
	match  uint64    // its log agrees with ours up to here
	commit uint64    // it was told that so much is committed
	sent   time.Time // when the append was sent
	heard  time.Time // when it last answered an append or a heartbeat
}

func (t *Transport) recordProgress(id raft.ServerID, term uint64, p progress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.enterTerm(term) {
		t.peers[id] = p
		delete(t.stalls, id)
		if beat := t.beats[id]; beat != nil {
			beat.Reset(t.untilHeartbeat(p))
		}
	}
}

// enterTerm forgets older terms, and says whether term is the newest; t.mu is held.
func (t *Transport) enterTerm(term uint64) bool {
	if term > t.term {
		t.term = term
		clear(t.peers)
		clear(t.stalls)
		clear(t.links)
	}
	return term == t.term
}

// progress returns what is known of id in term.
func (t *Transport) progress(id raft.ServerID, term uint64) (progress, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, ok := t.peers[id]
	return p, ok && t.term == term
}

// Match returns a follower's match index in a term, and when the append that showed it was sent.
func (t *Transport) Match(id raft.ServerID, term uint64) (index uint64, sent time.Time, ok bool) {
	p, ok := t.progress(id, term)
	return p.match, p.sent, ok
}

// Heard returns when a follower last answered an append or a heartbeat in a term, or the zero time.
func (t *Transport) Heard(id raft.ServerID, term uint64) time.Time {
	p, ok := t.progress(id, term)
	if !ok {
		return time.Time{}
	}
	return p.heard
}

// stall is a run of calls in which a follower accepted none of the entries that it lacks.
type stall struct {
	since        time.Time // the first of them began; zero if there is none
	until        time.Time // the last of them ended
	missed       time.Time // the follower last failed to answer a heartbeat
	failingSince time.Time // all heartbeats have failed since then; zero if the last was answered
	// snapshotSince is when the current snapshot began, or zero. No stall is reported
	// meanwhile, because an operator would restart the follower and abort it.
	snapshotSince time.Time
}

// recordFailure records a call that made no progress. Time in which the follower was
// unreachable does not count.
func (t *Transport) recordFailure(id raft.ServerID, term uint64, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.enterTerm(term) {
		return
	}
	s := t.stalls[id]
	if s.since.IsZero() {
		s.since = began
		if s.missed.After(began) {
			s.since = s.missed
		}
	}
	s.until = time.Now()
	t.stalls[id] = s
}

// heartbeatFailed marks the follower unreachable, which ends a stall.
func (t *Transport) heartbeatFailed(id raft.ServerID, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.enterTerm(term) {
		t.stalls[id] = stall{missed: time.Now(), failingSince: cmp.Or(t.stalls[id].failingSince, time.Now())}
	}
}

// heartbeatAnswered marks the follower reachable.
func (t *Transport) heartbeatAnswered(id raft.ServerID, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s, ok := t.stalls[id]; ok && t.term == term {
		s.failingSince = time.Time{}
		t.stalls[id] = s
	}
	if p, ok := t.peers[id]; ok && t.term == term {
		p.heard = time.Now()
		t.peers[id] = p
	}
}

// Unreachable says whether the newest heartbeat to the follower has failed.
func (t *Transport) Unreachable(id raft.ServerID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.stalls[id].failingSince.IsZero()
}

// awaitReachable holds a failed call until its voter answers heartbeats again. The library
// doubles its backoff with each failure, up to 10 s, and would leave a returned voter unused
// for that long.
func (t *Transport) awaitReachable(id raft.ServerID, term uint64) {
	for t.Unreachable(id) && t.Leads(term) && slices.Contains(t.Voters(), id) {
		select {
		case <-time.After(t.quiet):
		case <-t.Down:
			return
		}
	}
}

// beginSnapshot pauses a stall without ending it: a follower that fails every snapshot is
// stalled too.
func (t *Transport) beginSnapshot(id raft.ServerID, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s, ok := t.stalls[id]; ok && t.term == term {
		s.snapshotSince = time.Now()
		t.stalls[id] = s
	}
}

// endSnapshot resumes a stall as if the snapshot had taken no time.
func (t *Transport) endSnapshot(id raft.ServerID, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stalls[id]
	if !t.enterTerm(term) || s.snapshotSince.IsZero() {
		return
	}
	if !s.since.IsZero() {
		took := time.Since(s.snapshotSince)
		s.since, s.until = s.since.Add(took), s.until.Add(took)
	}
	s.snapshotSince = time.Time{}
	t.stalls[id] = s
}

// StalledFor returns for how long a reachable follower has made no progress in a term. Only
// finished calls count, so the library's backoff is not blamed on the follower.
func (t *Transport) StalledFor(id string, term uint64) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stalls[raft.ServerID(id)]
	if t.term != term || !s.snapshotSince.IsZero() {
		return 0
	}
	return s.until.Sub(s.since)
}

// slowFollowerTimeout is how long the log waits for a follower that takes nothing. One whose store
// waits for a merge is back within it.
const slowFollowerTimeout = 30 * time.Second

// Slowest returns the lowest match index among reachable followers that make progress, or
// math.MaxUint64 if there is none.
func (t *Transport) Slowest() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	index := uint64(math.MaxUint64)
	for id, p := range t.peers {
		if t.stalls[id].missed.IsZero() && time.Since(p.sent) < slowFollowerTimeout {
			index = min(index, p.match)
		}
	}
	return index
}
