package raftnet

import (
	"slices"

	"github.com/hashicorp/raft"
)

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	if q.LeadershipTransfer && t.isNonvoter() { // no transfer, see campaignAsNonvoter: it must not depose a leader
		plain := *q
		plain.LeadershipTransfer, q = false, &plain
	}
	return t.retryStale(func() error { return t.Endpoint.RequestVote(id, to, q, a) })
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	if t.gaveUpWithin(raft.ServerID(t.ID), abstainCalls) { // It has the longest log, and would win again.
		*a = raft.RequestPreVoteResponse{Term: q.Term}
		return nil
	}
	return t.retryStale(func() error { return t.Endpoint.RequestPreVote(id, to, q, a) })
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse) error {
	return t.retryStale(func() error { return t.Endpoint.TimeoutNow(id, to, q, a) })
}

// ignoreMembership has the library judge a candidate by its term and its log alone (Raft thesis, 4.1). It
// refuses one that is no voter as far as this server knows; but that one may have been promoted
// since, and be the only one who can win. The library looks up the ID, and gives its vote to Addr.
func (n *Endpoint) ignoreMembership(candidate *raft.RPCHeader) {
	if voters := n.Voters(); len(voters) > 0 {
		candidate.ID = []byte(voters[0])
	}
}

// campaignAsNonvoter starts an election if this server has no leader and is no voter in its
// own configuration. It has just refused a candidate that counts on its vote, so it may hold the
// only log that can win (Raft thesis, 4.2.2). The library would never let it campaign, but does
// so on TimeoutNow, and rightly leaves out its own vote.
func (n *Endpoint) campaignAsNonvoter() {
	if n.isNonvoter() && n.Leaderless() {
		n.notify(&raft.TimeoutNowRequest{RPCHeader: localHeader})
	}
}

// isNonvoter reports whether this server has a configuration, and no vote in it.
func (n *Endpoint) isNonvoter() bool {
	voters := n.Voters()
	return len(voters) > 0 && !slices.Contains(voters, raft.ServerID(n.ID))
}
