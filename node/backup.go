package node

import (
	"context"

	"shardkv/node/internal/backups"
)

func (n *Node) openBackups(context.Context) error {
	n.backups = backups.New(backups.Config{
		Self: n.dir.Node(), Shards: n.cfg.Cluster.Shards, Net: n.trans, Peers: n.peers, Router: n.router,
		Group: n.replicas.Group, Wall: n.clock.Now,
	})
	return nil
}
