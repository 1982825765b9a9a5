package raftnet

import (
	"time"

	"github.com/hashicorp/raft"
)

// graceElections is for how many election timeouts an unanswered heartbeat counts as contact.
//
// The library's leader steps down after one election timeout without an answer from a
// majority, and allows no longer limit. An overloaded process answers later than that, and
// each election adds retries to the load. No read or commit relies on heartbeats, and
// followers time out by their own clocks, so the grace costs neither safety nor failover time.
const graceElections = 2

// pendingHeartbeat is a heartbeat that was sent and not answered yet.
type pendingHeartbeat struct {
	term   uint64
	sent   time.Time
	done   chan struct{} // closed once answer and err are set
	answer raft.AppendEntriesResponse
	err    error
}

// heartbeat sends a heartbeat unless appends stand in for it or one is pending.
// A follower whose connection fails gets no grace.
func (t *Transport) heartbeat(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	*a = raft.AppendEntriesResponse{Term: q.Term, Success: true}
	if p, ok := t.progress(id, q.Term); ok && t.untilHeartbeat(p) > 0 {
		t.delayHeartbeat(id)
		return nil
	}
	h := t.startHeartbeat(id, to, *q)
	var slow <-chan time.Time
	if time.Since(h.sent) < t.grace && !t.Unreachable(id) {
		slow = time.After(t.quiet / 4)
	}
	select {
	case <-h.done:
		*a = h.answer
		return h.err
	case <-slow:
		return nil
	}
}

// startHeartbeat returns the follower's pending heartbeat, and sends q if there is none.
func (t *Transport) startHeartbeat(id raft.ServerID, to raft.ServerAddress, q raft.AppendEntriesRequest) *pendingHeartbeat {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.pending[id]; h != nil && h.term == q.Term {
		return h
	}
	h := &pendingHeartbeat{term: q.Term, sent: time.Now(), done: make(chan struct{})}
	t.pending[id] = h
	go func() { // ends with its connection at the latest
		defer close(h.done)
		h.err = t.retryStale(func() error { return t.Endpoint.AppendEntries(id, to, &q, &h.answer) })
		if h.err != nil {
			t.heartbeatFailed(id, q.Term)
		} else {
			t.heartbeatAnswered(id, q.Term)
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.pending[id] == h {
			delete(t.pending, id)
		}
	}()
	return h
}
