package group

import (
	"context"

	"shardkv/group/leader"
	"shardkv/internal/reconcile"
)

// reconciler returns what changes the membership during one term.
func (g *Group) reconciler() *leader.Reconciler {
	return &leader.Reconciler{
		GID: g.GID(), Self: g.cfg.ServerID, Replica: g.replica, Peers: g.cfg.Peers, Log: g.cfg.Log.With("group", g.GID()),
		Goal: func() reconcile.Goal {
			if g.cfg.Goal != nil {
				return g.cfg.Goal()
			}
			return reconcile.Goal{Voters: g.cfg.Voters}
		},
	}
}

// Remove takes a server out of the group, for a node that leaves for good.
// Leader only.
func (g *Group) Remove(ctx context.Context, serverID string) error {
	return g.replica.Remove(ctx, serverID)
}
