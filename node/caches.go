package node

import (
	"context"
	"slices"

	"shardkv/group"
	"shardkv/internal/feed"
	"shardkv/node/ops/caches"
	"shardkv/node/peers/peercall"
	"shardkv/node/router"
)

func (n *Node) openCaches(context.Context) error {
	n.caches = caches.New(caches.Config{
		Self: n.dir.Node(), Net: peercall.WithLoopback(n.dir.Node(), n.trans), Peers: n.peers, Router: func() *router.Router { return n.router },
		Counters: &n.metrics.Keyspace, Replicas: n.groupReplicas, Status: n.admin.Status, Feeds: func() feed.List { return n.feeds.Settings() },
	})
	return n.metrics.Registry.Register(n.caches)
}

// groupReplicas returns those that are open.
func (n *Node) groupReplicas() (open []*group.Group) {
	for _, gid := range n.replicas.Roles().Groups {
		if g := n.replicas.Group(gid); g != nil {
			open = append(open, g)
		}
	}
	return open
}

// ledGroups returns those that lead and serve.
func (n *Node) ledGroups() []*group.Group {
	return slices.DeleteFunc(n.groupReplicas(), func(g *group.Group) bool { return !g.Raft().Ready })
}
