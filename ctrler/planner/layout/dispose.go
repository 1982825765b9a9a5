package layout

import (
	"slices"

	"shardkv/internal/consensus/history"
	"shardkv/internal/shard"
)

// Replica is a replica's directory on an automatic host.
type Replica struct {
	Host       string
	GID        shard.GID
	Server     string // its Raft server id
	Epoch      uint64 // 0: it holds no group's state, or is the ctrler's
	Generation uint64 // of the last recovery that it has entered
	Closed     bool   // it was closed, and no longer offered, before the leader was asked
}

// Membership is a leader's answer, given after a read barrier.
type Membership struct {
	GID        shard.GID
	Epoch      uint64
	Generation uint64
	Servers    []Server // committed, with no change under way
	Voters     int      // how many the cluster wants; used for a group that the layout lacks

	History history.History `json:",omitzero"` // of the leader's log; empty below cluster version 9
}

// Server is a member of a Raft group.
type Server struct {
	ID    string
	Host  string
	Voter bool
}

// Disposal is what a node does with a replica.
type Disposal uint8

// The disposals.
const (
	Keep   Disposal = iota // open it again if it is closed
	Close                  // close it, stop offering it, and ask the leader again
	Delete                 // a later assignment gets a new server id
)

// Dispose says what to do with a replica; m is nil if no leader has answered.
//
// Absence from the layout never suffices, since this layout may be old, and so may
// a recovered ctrler. The leader is asked twice because it admits whatever is offered.
func (l Layout) Dispose(r Replica, m *Membership) Disposal {
	switch {
	case !l.IsRetired(r.GID) && (m == nil || !l.Unassigned(r.Host, r.GID) || !l.completeWithout(r, *m)):
		return Keep
	case !r.Closed:
		return Close
	}
	return Delete
}

// Diverged says whether the group lacks entries that a replica had committed before the leader
// was asked. No leader calls a replica that it has removed, so nothing else would find that out.
func (m Membership) Diverged(r Replica, own history.History) bool {
	return m.Epoch == r.Epoch && m.Generation == r.Generation && len(m.History.Terms) > 0 && m.History.Lacks(own)
}

// Unassigned says whether a host's replica is one to ask its leader about.
func (l Layout) Unassigned(host string, gid shard.GID) bool {
	return l.Num > 0 && !slices.Contains(l.Groups[gid], host)
}

// completeWithout says whether the replica's own group has all its voters, and not the replica.
func (l Layout) completeWithout(r Replica, m Membership) bool {
	if m.GID != r.GID || m.Epoch < r.Epoch || m.Epoch == r.Epoch && m.Generation < r.Generation {
		return false // That leader was left behind by a recovery or a new epoch.
	}
	var voters []string
	for _, s := range m.Servers {
		if s.ID == r.Server {
			return false
		}
		if s.Voter {
			voters = append(voters, s.Host)
		}
	}
	wanted, planned := l.Groups[r.GID]
	if !planned {
		return m.Voters > 0 && len(voters) >= m.Voters
	}
	return !slices.ContainsFunc(wanted, func(host string) bool { return !slices.Contains(voters, host) })
}
