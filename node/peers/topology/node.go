package topology

import (
	"slices"
	"time"

	"shardkv/internal/shard"
	"shardkv/membership"
)

// nodeState is what is known of a node between two tables.
type nodeState struct {
	member   membership.Member
	report   Report
	at       time.Time // of the report; zero: none
	progress map[shard.GID]Progress
	failures failures
	offset   int64
	polling  bool
	failing  bool // the last poll failed
	slow     bool // it failed, or took slowPoll

	fingerprint uint64    // of the report
	relayed     bool      // the relay renews the report
	polled      time.Time // when the last poll began
	suspected   time.Time // see Directory.suspect
}

// answers says whether the node has answered lately, this node or the relay.
func (s *nodeState) answers() bool {
	limit := silentAfter
	if s.relayed && !s.failing {
		limit += relayAge
	}
	return !s.at.IsZero() && time.Since(s.at) < limit
}

// hear takes over a report of the node. If the node was silent before, nobody knows what
// its replicas did meanwhile. So the last report is forgotten, and they begin anew.
func (s *nodeState) hear(r Report) {
	now := time.Now()
	if !s.answers() {
		s.progress = nil
	}
	progress := make(map[shard.GID]Progress, len(r.Replicas))
	for _, is := range r.Replicas {
		progress[is.GID] = s.progress[is.GID].Next(is.sample(), now)
	}
	s.report, s.at, s.progress = r, now, progress
	s.fingerprint, s.relayed = r.fingerprint(), false
}

// hosts says whether the node's roles name a Raft group.
func (s *nodeState) hosts(gid shard.GID) bool {
	return gid == 0 && s.member.Ctrler || slices.Contains(s.member.Groups, gid)
}
