package node

import (
	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/node/peers/host"
)

// local is what this node holds, as its peers package asks for it.
type local struct{ n *Node }

var _ host.Local = local{}

func (l local) Group(gid shard.GID) (host.Group, bool) {
	if g := l.n.replicas.Group(gid); g != nil {
		return g, true
	}
	return nil, false
}

func (l local) Ctrler() (host.Ctrler, bool) {
	if c := l.n.replicas.Ctrler(); c != nil {
		return c, true
	}
	return nil, false
}

// Offers lists the replicas of this node, by group; one that has left its
// group offers itself no more.
func (l local) Offers() []host.Offer {
	if l.n.leaving.Load() {
		return nil
	}
	return l.n.replicas.Offers()
}

func (l local) Wall() int64 { return l.n.clock.Now() }

func (l local) Disk() group.Disk { return l.n.disk.State() }

func (l local) Problems() []string { return l.n.problems() }
