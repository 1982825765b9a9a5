package node

import (
	"context"

	"shardkv/internal/shard"
	"shardkv/node/internal/ops/traffic"
)

func (n *Node) openTraffic(context.Context) error {
	n.tracker = traffic.NewTracker(n.cfg.Cluster.Shards, n.cfg.Client.SpreadHotKeys, func() []shard.GID { return n.peers.Config().Owners })
	n.traffic = traffic.NewService(n.dir.Node(), n.tracker, n.trans, n.peers.Table)
	return nil
}
