package node

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"shardkv/group"
	"shardkv/internal/base/wake"
	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
	"shardkv/node/local/datadir"
	"shardkv/node/local/reach"
	"shardkv/node/messaging/blocking"
	"shardkv/node/messaging/presence"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/peers/peercall"
)

// openWaiting prepares blocking commands and pub/sub.
func (n *Node) openWaiting(context.Context) error {
	net := peercall.WithLoopback(n.dir.Node(), n.trans)
	n.tickets = blocking.NewRegistry(net, n.available)
	n.waiters = blocking.NewWaiters(n.ctx, net, n.peers, n.memory.AwaitedKeys)
	deadline := time.Now().Add(joinWait)
	joined := sync.OnceFunc(func() { n.awaitPeers(deadline) })
	n.broker = pubsub.New(n.trans, func() []string { joined(); return n.livePeers() }, n.budget.Clients)
	n.broker.SetView(n.presence)
	n.broker.SetMarker(n.dir.Path(datadir.UnsentFile))
	n.wg.Go(func() { n.tickets.Run(n.ctx) })
	n.wg.Go(n.waiters.Run)
	return nil
}

func (n *Node) available(gid shard.GID, c condition.Condition) (int, shard.GID, error) {
	if g := n.replicas.Group(gid); g != nil {
		return g.Available(c)
	}
	return 0, 0, group.ErrClosed
}

// joinWait is how long after its start a node holds messages back while it knows no other.
const joinWait = 2 * time.Second

// awaitPeers waits for the first exchange of gossip, which tells of all nodes. A message
// published before it would reach none of them.
func (n *Node) awaitPeers(deadline time.Time) {
	for len(n.livePeers()) == 0 && (len(n.list.Unheard()) > 0 || len(n.list.Members()) > 1) && time.Now().Before(deadline) {
		if !wake.Sleep(n.ctx, 10*time.Millisecond) {
			return
		}
	}
}

func (n *Node) livePeers() []string {
	self := n.dir.Node()
	return slices.DeleteFunc(n.peers.Table().LiveNodes(), func(id string) bool { return id == self })
}

// presence includes the members of Raft groups, since gossip does not tell a node that starts of silent ones.
func (n *Node) presence() presence.View {
	t := n.peers.Table()
	known := map[string]bool{}
	for id := range t.Nodes {
		known[id] = true
	}
	for _, holders := range t.Holders {
		for _, held := range holders {
			for _, server := range held.Servers {
				known[shard.NodeOf(server.ID)] = true
			}
		}
	}
	delete(known, n.dir.Node())
	return presence.View{Known: slices.Collect(maps.Keys(known)), Live: n.livePeers(), Quorum: reach.Quorum(t)}
}
