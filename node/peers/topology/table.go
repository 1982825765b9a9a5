package topology

import (
	"cmp"
	"slices"
	"time"

	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/membership"
	"shardkv/migrate"
)

// Table is what this node knows of the cluster. It is never changed.
type Table struct {
	Config  shard.Config         // the newest known
	Nodes   map[string]Node      // by node id, this node included
	Leaders map[shard.GID]string // node ids; the ctrler's is that of group 0
	Holders map[shard.GID][]Held // open replicas that answer, by node name

	holding map[shard.GID][]string // the nodes of Holders
	donors  []shard.GID            // see Peers.Donors
}

// Node is one node.
type Node struct {
	membership.Member        // Alive: gossip says so
	Answers           bool   // it answered lately
	Report            Report // the last one; empty if there is none
	Offset            int64  // its wall clock less ours at that report, ms

	at       time.Time // of the report
	progress map[shard.GID]Progress
	failures failures
}

// Live tells whether the node runs, by gossip or by its own answers.
func (n Node) Live() bool { return n.Alive || n.Answers }

// LiveNodes returns the ids of the live nodes, this one included.
func (t *Table) LiveNodes() (ids []string) {
	for id, node := range t.Nodes {
		if node.Live() {
			ids = append(ids, id)
		}
	}
	return ids
}

// Reachable tells whether the node is worth a call: it answers, or has not been
// asked yet and gossip calls it alive.
func (n Node) Reachable() bool { return n.Answers || n.Alive && n.Report.Node == "" }

// Resigned tells whether the node answers and has no replica of a group, nor is to
// have one: its roles do not name the group, or not any more.
func (n Node) Resigned(gid shard.GID) bool {
	return n.Answers && n.Report.Node != "" && !slices.ContainsFunc(n.Report.Replicas, func(r Replica) bool { return r.GID == gid })
}

// Held is a replica and the node that it is on.
type Held struct {
	Node string
	Replica
}

func (t *Table) findDonors() (donors []shard.GID) {
	for gid, held := range t.Holders {
		if slices.ContainsFunc(held, func(h Held) bool {
			return gid != 0 && h.Node == t.Leaders[gid] && (h.States[migrate.Leaving] > 0 || h.Config < t.Config.Num)
		}) {
			donors = append(donors, gid)
		}
	}
	slices.Sort(donors)
	return donors
}

// deafAfter is how long a node may leave this one without an answer before it counts as
// deaf. If its process had ended, gossip would have noticed by then.
const deafAfter = 5 * time.Second

// Deaf tells whether the node runs, as gossip hears, and yet does not answer this one:
// its peer port cannot be reached from here, or it refuses the connection.
func (n Node) Deaf() bool { return n.Alive && !n.Answers && time.Since(n.at) >= deafAfter }

// Idle tells for how long the node's replica has not got on: applied nothing of what it
// knows to be committed, and known no leader. is: its state now.
func (n Node) Idle(is Replica) (applies, led time.Duration) {
	if !n.Answers {
		return 0, 0
	}
	now := time.Now()
	s := n.progress[is.GID].Next(is.sample(), now)
	return now.Sub(s.Applied), now.Sub(s.Led)
}

func (p Replica) sample() Sample {
	if !p.Running {
		return Sample{}
	}
	return Sample{Server: p.Server, Applied: p.Applied, Commit: p.Commit, HasLeader: p.Leader != ""}
}

// Candidates returns the replicas of a group that nodes offer now: those of the
// epoch, and those without state.
func Candidates(t *Table, gid shard.GID, epoch uint64) []reconcile.Candidate {
	var list []reconcile.Candidate
	for _, n := range t.Nodes {
		if !n.Answers {
			continue
		}
		for _, r := range n.Report.Replicas {
			if r.GID == gid && r.Server != "" && (r.Epoch == epoch || r.Epoch == 0) {
				list = append(list, reconcile.Candidate{ID: r.Server, Name: n.Name})
			}
		}
	}
	slices.SortFunc(list, func(a, b reconcile.Candidate) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Holding returns the nodes of t.Holders[gid]. Like the functions below it is no method,
// since those of Table are public API.
func Holding(t *Table, gid shard.GID) []string { return t.holding[gid] }

// Donors returns the groups that may serve shards which the config gives to others, in order.
func Donors(t *Table) []shard.GID { return t.donors }

// ToldRemoved says whether a node has told this one that it was removed from the cluster.
func ToldRemoved(t *Table) bool {
	for _, n := range t.Nodes {
		if n.Report.askerRemoved {
			return true
		}
	}
	return false
}
