package node

import (
	"context"

	"shardkv/node/api"
	"shardkv/node/internal/ops/backups"
)

func (n *Node) openBackups(context.Context) error {
	n.backups = backups.New(backups.Config{
		Self: n.dir.Node(), Shards: n.cfg.Cluster.Shards, Net: n.trans, Peers: n.peers, Router: n.router,
		Group: n.replicas.Group, Wall: n.steady.Earliest, HistoryFile: n.dir.Path("backups.json"), Log: n.log,
	})
	return n.metrics.Registry.Register(n.backups)
}

// Status adds an unfinished restore. Both parts may wait for a group that is down.
func (c cluster) Status(ctx context.Context) api.Status {
	warnings := make(chan []string, 1)
	go func() { warnings <- c.n.backups.Warnings(ctx) }()
	s := c.Service.Status(ctx)
	s.Warnings = append(<-warnings, s.Warnings...)
	return s
}
