package node

import (
	"cmp"
	"context"
	"math/bits"

	"shardkv/ctrler/planner"
	"shardkv/ctrler/promise"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/config"
	"shardkv/node/ops/rebalance"
	"shardkv/node/peers/hostinfo"
)

func (n *Node) openRebalance(context.Context) error {
	k := n.cfg.Cluster
	n.rebalance = rebalance.New(rebalance.Config{
		Self: n.dir.Node(), Name: n.cfg.Name, Net: n.trans, Peers: n.peers, Replicas: n.replicas, Traffic: n.traffic.Traffic, Log: n.log,
		MinGroups: k.MinGroups, MaxGroups: n.maxGroups, Colocate: func() bool { return n.reloaded.Load().applied.Cluster.Colocate },
		Timing: planner.Timing{ReplaceAfter: k.ReplaceAfter.Milliseconds(), Settle: k.RebalanceAfter.Milliseconds()},
	})
	return n.metrics.Registry.Register(n.rebalance)
}

func (n *Node) maxGroups() int { return n.reloaded.Load().applied.Cluster.MaxGroups }

// clusterSettings returns the [cluster] keys that are in force, of which a reload changes two.
func (n *Node) clusterSettings() config.Cluster {
	k := n.cfg.Cluster
	k.MaxGroups = n.maxGroups()
	k.Colocate = n.reloaded.Load().applied.Cluster.Colocate
	return k
}

// mostGroups returns the number of groups that a node has to have room for.
func mostGroups(r config.Roles) int {
	if r.Auto {
		return cmp.Or(r.MaxReplicas, config.Default().Roles.MaxReplicas)
	}
	return len(r.Groups)
}

// host returns what this node reports of its host.
func (n *Node) host() (hostinfo.Host, []shard.GID) {
	disk := n.disk.State()
	free := max(disk.Free, 0)
	noise := max(bits.Len64(uint64(free))-5, 0) // Five bits are within 6 %.
	h := hostinfo.Host{
		Auto: n.cfg.Roles.Auto, Zone: n.cfg.Zone, Weight: cmp.Or(n.cfg.Weight, 1), Free: free >> noise << noise, Short: disk.Short,
		Seed:      n.listed.Load() && n.list.Seeds()[n.dir.Node()],
		MinGroups: max(n.cfg.Cluster.MinGroups, 1), MaxGroups: n.maxGroups(), MinFree: n.disk.Threshold(), Sentinel: n.cfg.Advertise.Sentinel,
	}
	if h.Auto {
		h.MaxReplicas = mostGroups(n.cfg.Roles)
	}
	if n.trans.Version() >= version.Machines {
		h.Machine = n.cfg.Machine
		h.Confirmed = n.reportsConfirmed()
	}
	return h, n.replicas.Withdrawn()
}

// candidates returns the view by which this node forms a cluster, and whether gossip is to
// call it a ctrler node meanwhile. An automatic node is one until it knows that it is not
// needed: if seeds began without the role, two sets of them could each see only their own.
func (n *Node) candidates() (v promise.View, role bool) {
	v.Unheard = n.list.Unheard()
	for _, m := range n.members() {
		if m.Alive {
			v.Members = append(v.Members, promise.Member{
				ID: m.Node, Name: m.Name, Ctrler: m.Ctrler, Formed: m.Formed, Cluster: m.Cluster,
				Setup: promise.Setup{Shards: m.Shards, Placement: m.Placement, Replicas: m.CtrlerReplicas},
			})
		}
	}
	if !n.cfg.Roles.Auto {
		return v, n.cfg.Roles.Ctrler
	}
	v, role = planner.Stand(v, n.dir.Node(), n.list.Seeds(), n.cfg.Cluster.CtrlerReplicas)
	return v, role || len(v.Unheard) > 0
}

// drained says whether this node has automatic roles and no replica is left on it.
func (n *Node) drained() bool {
	return n.cfg.Roles.Auto && len(n.replicas.Offers()) == 0 && len(n.replicas.Withdrawn()) == 0
}
