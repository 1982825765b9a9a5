package node

import (
	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/node/peers"
)

// local is what this node holds, as its peers package asks for it.
type local struct{ n *Node }

var _ peers.Local = local{}

func (l local) Group(gid shard.GID) (peers.Group, bool) {
	if g := l.n.replicas.Group(gid); g != nil {
		return g, true
	}
	return nil, false
}

func (l local) Ctrler() (peers.Ctrler, bool) {
	if c := l.n.replicas.Ctrler(); c != nil {
		return c, true
	}
	return nil, false
}

// Offers lists the replicas of this node, by group; one that has left its
// group offers itself no more.
func (l local) Offers() []peers.Offer {
	if l.n.leaving.Load() {
		return nil
	}
	return l.n.replicas.Offers()
}

func (l local) Wall() int64 { return l.n.clock.Now() }

func (l local) Disk() group.Disk { return l.n.disk.State() }

func (l local) Problems() []string { return l.n.problems() }
