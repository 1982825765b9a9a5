package node

import (
	"slices"
	"time"

	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/node/peers/topology"
)

// counts returns the voter counts that this node reports.
func (n *Node) counts() topology.Counts {
	k := n.cfg.Cluster
	counts := topology.Counts{
		Ctrler: reconcile.Count{Voters: k.CtrlerReplicas, Explicit: !k.CtrlerReplicasOmitted},
		Group:  reconcile.Count{Voters: k.GroupReplicas, Explicit: !k.GroupReplicasOmitted},
	}
	if k.CtrlerReplicasAuto {
		counts.Ctrler = reconcile.Auto
	}
	if k.GroupReplicasAuto {
		counts.Group = reconcile.Auto
	}
	return counts
}

// A node with "auto" could form a cluster alone, also if it is the wiped seed of one that has grown.
// So it first lets the members of such a cluster find it, which they try every second. If it has refused
// a peer, they may still take its predecessor for alive, and need longer.
const (
	formAfter        = 2 * time.Second
	formAfterRefusal = 15 * time.Second
)

// formingDelay says why this node does not form a cluster yet, or returns "".
func (n *Node) formingDelay() string {
	delay := formAfter
	if n.trans.HasRefused() {
		delay = formAfterRefusal
	}
	if !n.cfg.Cluster.CtrlerReplicasAuto || n.list.Age() >= delay {
		return ""
	}
	return "waiting a moment in case other hosts already have a cluster"
}

// warnOfCounts logs once if this node's file names other voter counts than the cluster has.
func (n *Node) warnOfCounts() {
	rec := n.peers.Registry().Cluster
	if rec.ID == "" {
		return
	}
	n.warned.Do(func() {
		k, gids := n.cfg.Cluster, n.replicas.Roles().Groups
		if len(gids) == 0 {
			gids = []shard.GID{1}
		}
		ctrlerFits := k.CtrlerReplicasAuto || n.admin.Voters(0) == k.CtrlerReplicas
		groupsFit := k.GroupReplicasAuto || !slices.ContainsFunc(gids, func(gid shard.GID) bool { return n.admin.Voters(gid) != k.GroupReplicas })
		if ctrlerFits && groupsFit {
			return
		}
		n.log.Warn("the cluster has other replica counts; a Raft group takes this file's once the files of all its live members state them",
			"ctrler_replicas", n.admin.Voters(0), "group_replicas", n.admin.Voters(gids[0]))
	})
}
