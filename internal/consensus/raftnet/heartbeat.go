package raftnet

import (
	"time"

	"github.com/hashicorp/raft"
)

// heartbeat sends a heartbeat unless appends stand in for it.
func (t *Transport) heartbeat(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	if p, ok := t.progress(id, q.Term); ok && t.untilHeartbeat(p) > 0 {
		t.delayHeartbeat(id)
		*a = raft.AppendEntriesResponse{Term: q.Term, Success: true}
		return nil
	}
	err := t.retryStale(func() error { return t.Endpoint.AppendEntries(id, to, q, a) })
	if err == nil {
		t.heartbeatAnswered(id, q.Term)
		return nil
	}
	t.heartbeatFailed(id, q.Term)
	if t.Leads(q.Term) && t.quorumLost() {
		// The leader's lease is long, for followers that are slow. These are gone, so clients
		// should know now. The library steps down for a heartbeat of its own term.
		t.Logger.Warn("a majority of the voters is unreachable, stepping down")
		t.notify(&raft.AppendEntriesRequest{RPCHeader: localHeader, Term: q.Term})
	}
	return err
}

// quorumLost reports whether, for most of an election timeout, heartbeats have failed to so
// many voters that the rest is no majority.
func (t *Transport) quorumLost() bool {
	voters, lost := t.Voters(), 0
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range voters {
		if since := t.stalls[id].failingSince; !since.IsZero() && time.Since(since) >= t.Election*3/4 {
			lost++
		}
	}
	return lost > 0 && 2*lost >= len(voters)
}
