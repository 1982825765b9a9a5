package peers

import (
	"cmp"
	"context"
	"slices"

	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/node/peers/topology"
)

// Table returns the present table.
func (p *Peers) Table() *topology.Table { return p.directory.Table() }

// Resolve returns the peer address of a node: what transport dials.
func (p *Peers) Resolve(node string) (string, error) { return p.directory.Resolve(node) }

// Changed returns a channel that is closed at the next change of config or
// leader. To miss none, take it before looking.
func (p *Peers) Changed() <-chan struct{} { return p.directory.Changed() }

// NotLeader reports that a node does not lead a group or cannot be reached; hint
// is the node that it named instead, "" if none.
func (p *Peers) NotLeader(gid shard.GID, node, hint string) { p.directory.NotLeader(gid, node, hint) }

// Stale reports that a group does not own a shard that Config gave it.
func (p *Peers) Stale(gid shard.GID) { p.directory.Stale(gid) }

// Leader returns the node that leads a group, "" if unknown, and where clients
// may be sent: "" too while that node may know an older config than this one,
// since it would send them back, and they give up after a few times.
func (p *Peers) Leader(gid shard.GID) (node, client string) {
	t := p.Table()
	node = t.Leaders[gid]
	if n := t.Nodes[node]; n.Report.Config >= t.Config.Num {
		client = n.Client
	}
	return node, client
}

// Hosts says whether this node holds a replica of the group.
func (p *Peers) Hosts(gid shard.GID) bool {
	_, ok := p.calls.Host.Group(gid)
	return ok
}

// Replicas returns the nodes that answer and hold an open replica of the group.
// It is shared: do not change it.
func (p *Peers) Replicas(gid shard.GID) []string { return topology.Holding(p.Table(), gid) }

// Donors returns the groups that may serve shards which Config gives to others, in
// order: those are to be pulled yet, or the group is behind. It is shared: do not
// change it.
func (p *Peers) Donors() []shard.GID { return topology.Donors(p.Table()) }

// Config returns the newest config known here. It is shared: do not change it.
func (p *Peers) Config() shard.Config { return p.Table().Config }

// NodeReport asks a node for its report.
func (p *Peers) NodeReport(ctx context.Context, node string) (topology.Report, error) {
	return p.poller.NodeReport(ctx, node)
}

// Wake polls the other nodes at once: gossip or a replica of this node changed.
func (p *Peers) Wake() { p.directory.Wake() }

// Seen receives, coalesced, after Table or Registry changed. One receiver.
func (p *Peers) Seen() <-chan struct{} { return p.directory.Seen() }

// Name returns the name that a node id goes by, or went by before its disk was
// wiped, or the id itself.
func (p *Peers) Name(node string) string { return cmp.Or(p.registry.Name(node), node) }

// Candidates returns the replicas of a group that nodes offer now: those of the
// epoch that this node's replica belongs to, and those without state.
func (p *Peers) Candidates(gid shard.GID) []reconcile.Candidate {
	var epoch uint64
	if g, ok := p.calls.Host.Group(gid); ok {
		epoch = g.Epoch()
	}
	return topology.Candidates(p.Table(), gid, epoch)
}

// Server returns the name of a server's node, "" if unknown, and whether the
// server answers: its node does, and names it as an open replica.
func (p *Peers) Server(gid shard.GID, serverID string) (name string, reachable bool) {
	node := shard.NodeOf(serverID)
	n := p.Table().Nodes[node]
	reachable = n.Answers && slices.ContainsFunc(n.Report.Replicas, func(r topology.Replica) bool { return r.GID == gid && r.Server == serverID && r.Running })
	return cmp.Or(n.Name, p.registry.Name(node)), reachable
}

// Resigned says whether a server's node has no replica of the group any more.
func (p *Peers) Resigned(gid shard.GID, serverID string) bool {
	return p.Table().Nodes[shard.NodeOf(serverID)].Resigned(gid)
}
