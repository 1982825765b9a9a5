package introspect

import (
	"net/netip"
	"slices"

	"shardkv/internal/shard"
	"shardkv/node/redis/clients"
)

// hasOneMaster says whether the slot map gives all slots to one node.
func (n *Node) hasOneMaster() bool { return n.StrictCluster.Load() && !n.config.Redirect }

// oneRange gives all slots to the client's Sentinel master. It is empty if none is known.
func (n *Node) oneRange(c *clients.Client, nodes []Peer) []SlotRange {
	var addr netip.Addr
	if c.IO != nil {
		addr = c.IP()
	}
	master, ok := n.config.Sentinel.Master(addr)
	if !ok {
		return nil
	}
	all := SlotRange{Last: shard.Slots - 1, Leader: master.ID}
	for _, p := range nodes {
		if p.ID != master.ID {
			all.Replicas = append(all.Replicas, p.ID)
		}
	}
	return []SlotRange{all}
}

// byMaster gives each node one role, as in Redis Cluster. The groups of one leader count as one.
// A node that leads none is a replica of the first master whose groups it all holds.
func byMaster(ranges []SlotRange) []SlotRange {
	var masters []string
	groups := map[string]SlotRange{} // by master
	for _, r := range ranges {
		group, known := groups[r.Leader]
		if !known {
			masters = append(masters, r.Leader)
			group = SlotRange{GID: r.GID, Replicas: slices.Clone(r.Replicas)}
		}
		group.Replicas = slices.DeleteFunc(group.Replicas, func(id string) bool { return !slices.Contains(r.Replicas, id) })
		groups[r.Leader] = group
	}
	listed := slices.Clone(masters)
	for _, master := range masters {
		group := groups[master]
		group.Replicas = slices.DeleteFunc(group.Replicas, func(id string) bool { return slices.Contains(listed, id) })
		listed = append(listed, group.Replicas...)
		groups[master] = group
	}
	ranges = slices.Clone(ranges)
	for i, r := range ranges {
		ranges[i].GID = groups[r.Leader].GID
		ranges[i].Replicas = groups[r.Leader].Replicas
	}
	return ranges
}

// ListedMaster returns the master under which byMaster lists this node as a replica, or else the node itself.
// Clients ask a replica in the place of its master.
func (n *Node) ListedMaster() string {
	top := n.config.Topology()
	for _, r := range byMaster(top.Ranges) {
		if slices.Contains(r.Replicas, top.Self) {
			return r.Leader
		}
	}
	return top.Self
}

// NoteFanOut records a command that goes wrong if a cluster client sends it to every master.
func (n *Node) NoteFanOut(c *clients.Client) {
	if !n.StrictCluster.Load() && !n.Standalone.Load() && c.IO != nil && c.DB() == 0 {
		n.config.MapReaders.NoteFanOut(programOf(c), c.IP())
	}
}

// scanScope tells INFO what a plain SCAN covers. Programs also learn from it that SCAN takes SCOPE.
func (n *Node) scanScope() string {
	if n.StrictCluster.Load() && n.config.Redirect {
		return "master"
	}
	return "cluster"
}
