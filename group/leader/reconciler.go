package leader

import (
	"context"
	"log/slog"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
)

const (
	// reconcileEvery is how often the membership is held against the wish.
	reconcileEvery = 500 * time.Millisecond
	// reconcileTimeout is how long one change may take.
	reconcileTimeout = 5 * time.Second
)

// Peers is what a Reconciler asks about other nodes; see group.Peers.
type Peers interface {
	Candidates(gid shard.GID) []reconcile.Candidate
	Server(gid shard.GID, serverID string) (name string, reachable bool)
	Resigned(gid shard.GID, serverID string) bool
}

// Reconciler changes a group's membership during one term of its leader.
type Reconciler struct {
	GID     shard.GID
	Self    string // the leader's server id
	Replica *consensus.Replica
	Peers   Peers
	Goal    func() reconcile.Goal
	Log     *slog.Logger

	planner reconcile.Planner
}

// Run brings the group's membership to what is wanted, one change at a
// time.
func (r *Reconciler) Run(ctx context.Context) {
	for changed := false; changed || wake.Sleep(ctx, wake.Together(reconcileEvery)); {
		changed = false
		change, ready := r.nextChange(ctx)
		if !ready || change.Verb == reconcile.None {
			continue
		}
		r.Log.Info("membership changes", "change", change)
		if err := r.bring(ctx, change); err != nil {
			r.Log.Info("membership stays for now", "change", change, "reason", err)
			continue
		}
		changed = change.Verb == reconcile.Remove && ctx.Err() == nil // Its successor is promoted at once.
	}
}

// nextChange decides; ready is false while another change is not committed.
func (r *Reconciler) nextChange(ctx context.Context) (c reconcile.Change, ready bool) {
	st := r.Replica.Status()
	if !st.Ready {
		return c, false
	}
	var servers []reconcile.Server
	for _, s := range st.Servers {
		name, reachable := r.Peers.Server(r.GID, s.ID)
		servers = append(servers, reconcile.Server{
			ID: s.ID, Name: name, Voter: s.Voter,
			Reachable: reachable || s.ID == r.Self,
			CaughtUp:  r.Replica.CaughtUp(s.ID) || s.ID == r.Self,
			Resigned:  r.Peers.Resigned(r.GID, s.ID),
		})
	}
	goal := r.Goal()
	if goal.HasSurplus(servers) {
		r.Replica.MarkSilent(ctx, servers)
	}
	return r.planner.Next(wake.Monotonic(), servers, r.Peers.Candidates(r.GID), goal), true
}

// bring makes the change, in bounded time.
func (r *Reconciler) bring(ctx context.Context, c reconcile.Change) error {
	ctx, cancel := context.WithTimeout(ctx, reconcileTimeout)
	defer cancel()
	return r.Replica.Change(ctx, c)
}
