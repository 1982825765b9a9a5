package node

import (
	"slices"

	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/peers"
)

// counts returns the voter counts that this node reports; none at version 1.
func (n *Node) counts() peers.Counts {
	if n.trans.Version() < version.VoterChanges {
		return peers.Counts{}
	}
	k := n.cfg.Cluster
	return peers.Counts{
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
		text := "the cluster has other replica counts; a Raft group takes this file's once the files of all its live members state them"
		if n.trans.Version() < version.VoterChanges {
			text = "the cluster was formed with other replica counts; they stay until shardkv upgrade finalize"
		}
		n.log.Warn(text, "ctrler_replicas", n.admin.Voters(0), "group_replicas", n.admin.Voters(gids[0]))
	})
}
