// Package planner decides which hosts hold which replicas, how many groups there
// are, and which shards move between them. See DESIGN.md.
//
// It is pure and deterministic: its input is plain data that includes the time,
// in milliseconds. It must not know how hosts are heard or decisions are logged.
package planner

import (
	"cmp"
	"slices"

	"shardkv/ctrler/planner/affinity"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// Input is what the ctrler's leader knows. Lists may be in any order.
type Input struct {
	Now    int64  // a monotonic clock of the leader
	Memory Memory // of the last Plan in this term; zero at first
	Timing Timing

	Version   version.Cluster // of the ctrler's log; nodes of release 0.8.0 read it
	Layout    layout.Layout
	Config    shard.Config    // the newest
	Ring      bool            // shards are placed by the ring
	Replicas  int             // voters of a new group
	MinGroups int             // the planner's own groups are at least so many, if they fit
	MaxGroups int             `json:",omitzero"` // and at most so many; 0: no limit
	Removed   map[string]bool // ids of the nodes that are gone for good
	Stopping  []string        `json:",omitempty"` // the hosts that hold a permit to stop

	Hosts  []Host  // those that answer; the planner times the others' silence
	Groups []Group // the ctrler as group 0, and every group of the registry
	Shards []Load  // by shard; empty if not measured, and then no shard moves

	Colocate bool            `json:",omitzero"`  // shards that often commit together move into one group
	Links    []affinity.Link `json:",omitempty"` // as the nodes have reported them in this term
	Writes   WriteMix        `json:",omitzero"`  // likewise
}

// Timing holds the planner's delays. Except for ReplaceAfter, zero is the default.
type Timing struct {
	ReplaceAfter int64 // a silent host's replicas are rebuilt; 0: never
	Settle       int64 // hosts stay the same before data is copied to even them out: 1 min
	Uneven       int64 // load stays uneven before shards move, or free space low before groups split: 10 min
	Rest         int64 // a shard stays before load moves it again, or in a set without load: 1 h
}

func (t Timing) withDefaults() Timing {
	return Timing{t.ReplaceAfter, cmp.Or(t.Settle, 60_000), cmp.Or(t.Uneven, 600_000), cmp.Or(t.Rest, 3_600_000)}
}

// Host is a node that answers.
type Host struct {
	Name string
	layout.Host
	Free    int64       // bytes that its disk can still take
	MinFree int64       // with fewer it is short; 0 if the host does not say
	Short   bool        // its disk is nearly full
	Holds   []shard.GID // the replicas on its disk, open or not; 0 is the ctrler
}

// Group is a Raft group that has formed.
type Group struct {
	GID     shard.GID
	Voters  int  // how many are wanted
	Shrink  bool // that count is recorded, so more voters are too many
	Left    bool // it was told to leave, or abandoned
	Led     bool // it has a leader, who has reported the rest
	Members []Member
	Stored  int64 // bytes of the leader's replica on disk; 0 if unknown
	Settled bool  // it has applied the newest config, and none of its shards is moving
}

// Member is a server of a Raft group.
type Member struct {
	Host    string
	Voter   bool
	Live    bool  // this very server runs and answers
	Stalled int64 // for how long it has taken nothing of what it lacks
}

// Load is what a shard holds and serves.
type Load struct {
	Bytes   int64
	Traffic float64 // key accesses per second
}

// Plan is what is left to do, and what to log now.
type Plan struct {
	Steps    []Step           // under way first, then by priority; none at rest
	Stuck    int              // those that lack a host, a leader or progress, and do not just wait their turn
	Warnings []string         // what limits the cluster, a line each
	Decision *layout.Decision // nil: nothing to log
	Memory   Memory           // for the next Input, whether or not Decision is logged
}

// Kind is what a step changes.
type Kind string

// The kinds of steps.
const (
	MoveReplica Kind = "replica" // From or To is empty if a replica is only added or removed
	CreateGroup Kind = "create"
	RetireGroup Kind = "retire"
	MoveShards  Kind = "shards"
	RemoveHost  Kind = "remove" // a drained host, From, leaves the cluster
)

// Step is one change, in words for the operator.
type Step struct {
	Kind     Kind
	GID      shard.GID // the group that changes; for MoveShards the receiver, if there is one
	From, To string    // hosts
	Bytes    int64     // what it copies, each shard once
	Action   string    // "move group 1002 from a to d"
	Reason   string    // "a is draining"
	Waiting  string    // why it makes no progress; "" if it does, or starts with this Decision
}

// String returns the step as one line.
func (s Step) String() string {
	if s.Waiting != "" {
		return s.Action + ": " + s.Reason + " (waiting: " + s.Waiting + ")"
	}
	return s.Action + ": " + s.Reason
}

// Next plans. It does nothing with explicit roles alone.
func Next(in Input) Plan {
	c := newCluster(in)
	if !c.automatic() {
		return Plan{Memory: c.memory}
	}
	c.aim()
	return c.refine().schedule()
}

// BytesLeft estimates what the whole plan has yet to copy. Each shard counts once, and not at
// all once a config has moved it. A replica counts in full until it votes.
func BytesLeft(in Input) (total int64) {
	c := newCluster(in)
	if !c.automatic() {
		return 0
	}
	c.aim()
	c = c.refine()
	c.forecast = true
	for _, m := range c.planShards() {
		bytes := c.load(int(m.id)).Bytes
		total += bytes
		if slices.ContainsFunc(c.changes, func(ch change) bool { return ch.group == m.from && ch.urgency == evenOut }) {
			m.from.bytes -= bytes // Its replica moves after the shards.
		}
	}
	for _, g := range filter(c.groups, func(g *group) bool { return g.Led }) {
		newcomers := filter(g.target, func(h *host) bool { return !g.has(h, voter) })
		total += g.bytes * int64(len(newcomers))
	}
	return total
}
