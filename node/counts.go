package node

import (
	"slices"

	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/node/peers/topology"
)

// counts returns the voter counts that this node reports.
func (n *Node) counts() topology.Counts {
	k := n.cfg.Cluster
	return topology.Counts{
		Ctrler: reconcile.Count{Voters: k.CtrlerReplicas, Explicit: !k.CtrlerReplicasOmitted},
		Group:  reconcile.Count{Voters: k.GroupReplicas, Explicit: !k.GroupReplicasOmitted},
	}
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
		if n.admin.Voters(0) == k.CtrlerReplicas && !slices.ContainsFunc(gids, func(gid shard.GID) bool { return n.admin.Voters(gid) != k.GroupReplicas }) {
			return
		}
		n.log.Warn("the cluster has other replica counts; a Raft group takes this file's once the files of all its live members state them",
			"ctrler_replicas", n.admin.Voters(0), "group_replicas", n.admin.Voters(gids[0]))
	})
}
