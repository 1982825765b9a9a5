package node

import (
	"context"
	"maps"
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/api"
	"shardkv/node/internal/ops/upgrade"
)

func (n *Node) openUpgrade(context.Context) error {
	n.upgrade = upgrade.New(upgrade.Config{
		Self: n.dir.Node(), Net: n.trans, Gossip: n.members, Led: n.ledVersions,
		Status:    func(ctx context.Context) api.Status { return n.admin.Status(ctx) },
		ConfigNum: func() uint64 { return n.peers.Config().Num },
		Founders:  func(gid uint32) []string { return n.peers.Config().Groups[shard.GID(gid)].Members },
		Names:     func() []string { return slices.Collect(maps.Values(n.peers.Registry().Names)) },
	})
	return nil
}

// ledVersions returns the cluster version in the log of each Raft group that this node leads.
func (n *Node) ledVersions() map[uint32]version.Cluster {
	led := map[uint32]version.Cluster{}
	if c, ok := (local{n}).Ctrler(); ok && c.Status().Ready {
		led[0] = c.State().Version()
	}
	for _, gid := range n.replicas.Roles().Groups {
		if g, ok := (local{n}).Group(gid); ok && g.Raft().Ready {
			_, view, _ := g.Published()
			led[uint32(gid)] = view.Version()
		}
	}
	return led
}
