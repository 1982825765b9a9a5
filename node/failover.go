package node

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"

	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/local/reach"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/sentinel"
)

// clientReady returns nil unless clients would do better at another node.
func (n *Node) clientReady() error {
	if n.closing.Load() || n.leaving.Load() {
		return errors.New("this node is shutting down")
	}
	return n.reachesCluster()
}

func (n *Node) reachesCluster() error {
	if !n.started.Load() {
		return errors.New("this node is starting")
	}
	return reach.CutOff(n.peers.Table())
}

func (n *Node) openSentinel(context.Context) error {
	n.failovers = pubsub.NewLocal()
	n.sentinel = sentinel.New(sentinel.Config{
		Self: sentinel.Node{ID: n.dir.Node(), Name: n.cfg.Name, Addr: n.cfg.Advertise.Client},
		Net:  n.trans, Others: n.otherSentinels, Switched: n.logSwitch, Leader: n.onlyLeader,
		Names: n.cfg.SentinelNames, Publish: n.publishSentinelEvent, Votes: n.votesInGroup, Spreads: n.spreadsClients,
		Serves: func() bool { return n.reachesCluster() == nil && reach.AnyGroup(n.peers.Table()) && !n.isClosed() },
		Evict:  n.evictClients, OneGroup: n.hasOneGroup, Usage: n.usageMeter(), Version: n.trans.Version,
		Clients: n.openClients,
	})
	return nil
}

// openClients is empty until the node has started.
func (n *Node) openClients() sentinel.Clients {
	if !n.started.Load() {
		return new(clients.Registry)
	}
	return n.redis.Clients()
}

func (n *Node) isStandby() bool { return n.started.Load() && n.backups.IsStandby() }

// isClosed also counts a cluster that its leaders may be about to close, or have just closed.
func (n *Node) isClosed() bool {
	return n.isStandby() || n.started.Load() && slices.ContainsFunc(n.groupReplicas(), (*group.Group).HasStandby) && !n.isConfirmed()
}

// isConfirmed says whether the cluster has been up since it last opened with a standby, or got one. The nodes
// keep that only in memory and pass it on in their reports, so it is lost if all that have replicas are down together.
func (n *Node) isConfirmed() bool {
	if n.confirmed.Load() {
		return true
	}
	for _, other := range n.peers.Table().Nodes {
		if other.Answers && other.Report.Host.Confirmed {
			n.confirmed.Store(true)
		}
	}
	return n.confirmed.Load()
}

// reportsConfirmed is false at a node without a replica of a group, such as a gateway, which may outlast all that store keys.
func (n *Node) reportsConfirmed() bool {
	held := slices.Concat(n.replicas.Roles().Groups, n.replicas.Withdrawn())
	if !slices.ContainsFunc(held, func(gid shard.GID) bool { return gid != 0 }) {
		n.confirmed.Store(false) // It may get a replica later.
		return false
	}
	return n.started.Load() && n.isConfirmed() // The first report may precede n.peers.
}

// evictClients closes all connections of a former master. At a standby, which may stay one for years,
// it does so only once.
func (n *Node) evictClients(wasMaster bool) {
	if wasMaster && (!n.isStandby() || n.firstEvictionAtStandby()) {
		n.redis.CloseClients()
	} else {
		n.redis.CloseSentinelClients()
	}
}

// firstEvictionAtStandby says whether the cluster has closed since the last eviction. Those of one
// closure follow each other within seconds.
func (n *Node) firstEvictionAtStandby() bool {
	const evictionGap = 3500 // ms
	now := n.clock.Now()
	return now-n.evictedAt.Swap(now) > evictionGap
}

// otherSentinelPorts returns the other nodes that report a Sentinel port, at that address.
func (n *Node) otherSentinelPorts() (others []sentinel.Node) {
	nodes := n.peers.Table().Nodes
	for _, other := range n.otherSentinels() {
		other.Addr = nodes[other.ID].Report.Host.Sentinel
		if other.Addr != "" {
			others = append(others, other)
		}
	}
	return others
}

func (n *Node) otherSentinels() (others []sentinel.Node) {
	for id, peer := range n.peers.Table().Nodes {
		if id != n.dir.Node() && peer.Answers {
			others = append(others, sentinel.Node{ID: id, Name: peer.Name, Addr: peer.Client})
		}
	}
	slices.SortFunc(others, func(a, b sentinel.Node) int { return cmp.Compare(a.Name, b.Name) })
	return others
}

// onlyLeader returns the node that leads the cluster's only group, or "".
func (n *Node) onlyLeader() string {
	t := n.peers.Table()
	if len(t.Config.Groups) != 1 {
		return ""
	}
	return t.Leaders[t.Config.GIDs()[0]]
}

// votesInGroup says whether a node is a voter of a group in the config.
func (n *Node) votesInGroup(node string) bool {
	t := n.peers.Table()
	for gid := range t.Config.Groups {
		for _, held := range t.Holders[gid] {
			for _, server := range held.Servers {
				if server.Voter && shard.NodeOf(server.ID) == node {
					return true
				}
			}
		}
	}
	return false
}

func (n *Node) spreadsClients() bool {
	wanted := n.reloaded.Load().applied.Client.SentinelSpread
	groups := len(n.peers.Table().Config.Groups)
	return wanted && (groups > 1 || groups == 1 && n.trans.Version() >= version.HeldMoves)
}

func (n *Node) hasOneGroup() bool { return len(n.peers.Table().Config.Groups) == 1 }

func (n *Node) clientWarnings() []string {
	if !n.started.Load() {
		return nil
	}
	return slices.Concat(n.sentinel.Warnings(), n.mapReaders.Warnings(n.cfg.Name), n.scripts.Scheduler.Warnings(n.cfg.Name))
}

func (n *Node) logSwitch(from, to sentinel.Node) {
	n.log.Info("Sentinel clients are sent to another node", "from", from.Name, "to", to.Name)
}

func (n *Node) publishSentinelEvent(channel, payload string, to func(client netip.Addr) bool) {
	event := pubsub.Message{Kind: pubsub.Channel, Channel: []byte(channel), Payload: []byte(payload), To: to}
	n.broker.PublishHere(event)
	n.failovers.PublishHere(event)
}
