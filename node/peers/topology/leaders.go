package topology

import (
	"cmp"

	"shardkv/internal/shard"
)

// Leader is the newest known leader of a group.
type Leader struct {
	Node  string // "" if none is known
	Epoch uint64 // of the group; terms start again in each
	Term  uint64
}

// Leaders tracks the leader of each group. It is not safe for concurrent use.
type Leaders map[shard.GID]Leader

// Observation is what a running replica says about its group's leader.
type Observation struct {
	Leader
	From      string // the replica's node
	Leading   bool
	Ready     bool // leading and serving
	Reachable bool // this node can reach Leader.Node
}

// Observe takes in an observation, unless it is of an older term. Within a term
// a replica is believed about itself; what others say only fills a gap.
func (ls Leaders) Observe(gid shard.GID, o Observation) {
	known, next := ls[gid], o.Leader
	age := cmp.Or(cmp.Compare(o.Epoch, known.Epoch), cmp.Compare(o.Term, known.Term))
	taken := age == 0 && known.Node != "" && known.Node != o.From
	switch {
	case age < 0:
		return
	case o.Leading && o.Ready:
		next.Node = o.From
	case o.Leading: // it reports again once it serves
		if next.Node = ""; taken {
			return
		}
	case o.Node != "" && o.Node != o.From:
		if taken || !o.Reachable {
			return
		}
	default: // it knows of no leader
		ls.Redirect(gid, o.From, "")
		return
	}
	ls[gid] = next
}

// Redirect replaces the leader if it is node, and reports whether that changed it.
func (ls Leaders) Redirect(gid shard.GID, node, to string) bool {
	l := ls[gid]
	if l.Node != node || to == node {
		return false
	}
	l.Node = to
	ls[gid] = l
	return true
}

// Forget drops a node that is gone. Its groups may have no majority left to elect
// another leader, and no caller that would notice.
func (ls Leaders) Forget(node string) {
	for gid := range ls {
		ls.Redirect(gid, node, "")
	}
}

// Nodes returns the known leaders in a new map.
func (ls Leaders) Nodes() map[shard.GID]string {
	nodes := make(map[shard.GID]string, len(ls))
	for gid, l := range ls {
		if l.Node != "" {
			nodes[gid] = l.Node
		}
	}
	return nodes
}
