package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/peers"
)

var (
	_ api.HostNamer   = cluster{}
	_ api.NodeChecker = cluster{}
)

// HostNames returns this node's own names and the configured ones.
func (c cluster) HostNames() []string {
	cfg := c.n.cfg
	host, _ := os.Hostname() // without it there is one name fewer
	own := []string{host, cfg.Name, cfg.Advertise.HTTP, cfg.Advertise.Client, cfg.Advertise.Peer, cfg.Advertise.Gossip}
	return append(own, cfg.HTTP.AllowedHosts...)
}

// NodeReady returns nil once this node has joined and its own replicas are open.
func (c cluster) NodeReady() error {
	n := c.n
	if n.closing.Load() || n.id.known().ID == "" || n.list.Alone() && !n.anyLed() {
		return cmp.Or(n.ready(), errors.New("this node has not joined the cluster"))
	}
	own, err := n.peers.NodeReport(n.ctx, n.id.self.ID)
	if err != nil {
		return err
	}
	roles := n.cfg.Roles.Groups
	if n.cfg.Roles.Ctrler {
		roles = append([]shard.GID{0}, roles...)
	}
	for _, gid := range roles {
		if !slices.ContainsFunc(own.Replicas, func(r peers.Replica) bool { return r.GID == gid && r.Running && r.Fault == "" }) {
			return fmt.Errorf("this node's replica of %s is not open: see `shardkv status`", api.GroupName(gid))
		}
	}
	return nil
}

// unservedSlots counts the assigned slots that no group can serve. It asks the
// groups, because the routing table learns of a failure only seconds later.
func (n *Node) unservedSlots() (slots int) {
	ctx, cancel := context.WithTimeout(n.ctx, api.StatusBudget)
	defer cancel()
	asking, stop := firstPart(ctx, gatherShare)
	defer stop()
	held := n.askReplicas(asking, n.peers.ShardsOf, true)
	for s := range held.outages(ctx, n.newest(ctx, held.configNum()), n.peers.ConfigOf) {
		first, last := shard.SlotRange(s, n.cfg.Cluster.Shards)
		slots += int(last-first) + 1
	}
	return slots
}
