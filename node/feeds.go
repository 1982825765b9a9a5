package node

import (
	"context"

	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/node/ops/feeds"
	"shardkv/node/ops/lists"
	"shardkv/node/peers/peercall"
	"shardkv/node/router"
)

func (n *Node) openFeeds(context.Context) error {
	n.feeds = feeds.New(feeds.Config{
		Self: n.dir.Node(), Net: peercall.WithLoopback(n.dir.Node(), n.trans), Peers: n.peers,
		Holders: n.relays, Led: n.ledFeeds, Do: n.do, Version: n.trans.Version, Caches: n.caches.Settings,
	})
	return n.metrics.Registry.Register(n.feeds)
}

func (n *Node) relays() (all []lists.Holder[feed.List]) {
	for _, g := range n.groupReplicas() {
		all = append(all, g.Feeds())
	}
	return all
}

func (n *Node) ledFeeds() feeds.Reports {
	led := feeds.Reports{}
	for _, g := range n.ledGroups() {
		led[g.GID()] = feeds.Report{Term: g.Raft().Term, Report: g.Feeds().Report()}
	}
	return led
}

func (n *Node) do(ctx context.Context, cmd kv.Command) kv.Reply {
	conn := n.router.Conn()
	defer conn.Close()
	return conn.Do(ctx, []kv.Command{cmd}, router.Options{})[0]
}
