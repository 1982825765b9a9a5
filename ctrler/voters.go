package ctrler

import (
	"context"

	"shardkv/ctrler/placement"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
)

// voters brings the ctrler's own membership to what is wanted, one change at a
// time.
func (d *duties) voters(ctx context.Context) {
	cluster, ok := d.r.Cluster()
	st := d.r.raft.Status()
	if !ok || !st.Ready {
		return // the first voters go unchanged until one of them has recorded the cluster
	}
	var candidates []reconcile.Candidate
	nodes := map[string]Node{}
	for _, n := range d.r.cfg.World.Nodes() {
		if n.Ctrler != "" {
			candidates = append(candidates, reconcile.Candidate{ID: n.Ctrler, Name: n.Name})
		}
		nodes[n.ID] = n
	}
	goal := reconcile.Goal{Voters: cluster.CtrlerReplicas}
	if d.r.cfg.Goal != nil {
		goal = d.r.cfg.Goal()
	}
	servers := d.r.servers(ctx, st, candidates, nodes)
	if goal.HasSurplus(servers) {
		d.r.raft.MarkSilent(ctx, servers)
	}
	change := d.planner.Next(wake.Monotonic(), servers, candidates, goal)
	if change.Verb == reconcile.None {
		return
	}
	d.r.log.Info("ctrler membership changes", "change", change)
	if err := d.r.raft.Change(ctx, change); err != nil {
		d.r.log.Info("ctrler membership stays for now", "change", change, "reason", err)
	}
}

// servers describes the members of the configuration. A member that gossip does
// not know is asked itself before it is called unreachable.
func (r *Replica) servers(ctx context.Context, st consensus.Status, candidates []reconcile.Candidate, nodes map[string]Node) []reconcile.Server {
	names := r.State().Nodes()
	list := make([]reconcile.Server, len(st.Servers))
	each(ctx, len(st.Servers), func(ctx context.Context, i int) {
		s := st.Servers[i]
		node := shard.NodeOf(s.ID)
		list[i] = reconcile.Server{
			ID: s.ID, Name: names[node], Voter: s.Voter,
			Reachable: s.ID == r.cfg.ID, CaughtUp: r.raft.CaughtUp(s.ID), Resigned: nodes[node].Resigned,
		}
		for _, c := range candidates {
			list[i].Reachable = list[i].Reachable || c.ID == s.ID && !nodes[node].CtrlerDown
		}
		if !list[i].Reachable {
			_, err := r.cfg.Terms(ctx, s.ID)
			list[i].Reachable = err == nil
		}
	})
	return list
}

// Remove takes a server out of the ctrler, for a node that leaves for good. Its
// node must not offer it any more. Leader only.
func (r *Replica) Remove(ctx context.Context, serverID string) error {
	return r.leaderError(r.raft.Remove(ctx, serverID))
}

// counts records the voter counts on which the members' files have come to agree.
func (d *duties) counts(ctx context.Context) {
	if d.r.cfg.NewCounts == nil {
		return
	}
	if counts := d.r.cfg.NewCounts(); len(counts) > 0 {
		_, err := d.r.propose(ctx, placement.Hosts{Voters: counts})
		d.report("voter counts", err)
	}
}

// RemoveNodes records that the nodes with these ids are gone for good. As Join.
func (r *Replica) RemoveNodes(ctx context.Context, ids []string) error {
	c := placement.Hosts{Removed: map[string]bool{}}
	for _, id := range ids {
		c.Removed[id] = true
	}
	if err := r.barrier(ctx); err != nil {
		return err
	}
	if err := r.State().Check(c); err != nil { // It must not reach a log of version 1.
		return err
	}
	_, err := r.propose(ctx, c)
	return err
}
