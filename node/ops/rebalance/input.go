package rebalance

import (
	"cmp"
	"slices"

	"shardkv/ctrler"
	"shardkv/ctrler/planner"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/base/wake"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/config"
	"shardkv/node/peers/topology"
)

// input describes the cluster as the ctrler's leader sees it.
func (s *Service) input(c *ctrler.Replica, r round) planner.Input {
	state, t := c.State(), s.cfg.Peers.Table()
	cluster, _ := state.Cluster()
	in := planner.Input{
		Now: wake.Monotonic(), Memory: r.memory, Timing: s.cfg.Timing, Shards: r.loads.shards,
		Version: state.Version(), Layout: state.Layout(), Config: state.Newest(), Removed: state.Hosts().Removed,
		Ring: cluster.Placement == config.Ring, MinGroups: s.cfg.MinGroups, MaxGroups: s.cfg.MaxGroups(),
		Colocate: s.colocates(state), Links: r.links.merged, Writes: r.writes.mix,
	}
	for _, p := range state.Permits().Permits {
		in.Stopping = append(in.Stopping, p.Node)
	}
	var counts []reconcile.Count
	for id, n := range t.Nodes {
		if h := n.Report.Host; n.Answers && h.Weight > 0 && !in.Removed[id] { // A report from before the upgrade has no weight.
			in.Hosts = append(in.Hosts, hostOf(n.Report))
			in.MinGroups = max(in.MinGroups, h.MinGroups)
			in.MaxGroups = lowerLimit(in.MaxGroups, h.MaxGroups)
			if h.Auto {
				counts = append(counts, n.Report.Counts.Group)
			}
		}
	}
	add := func(gid shard.GID, left bool) {
		g := s.groupOf(t, gid, in.Config.Num)
		g.Voters, g.Shrink, g.Left = state.Hosts().Wanted(cluster, gid), state.Hosts().Voters[gid] > 0, left
		g.Stored = r.loads.storedBy(gid, in.Config.Owners)
		in.Groups = append(in.Groups, g)
	}
	add(0, false)
	for gid, g := range state.Groups() {
		add(gid, g.Left || g.Abandoned > 0)
	}
	in.Replicas = cmp.Or(resolveAuto(in, t).group, reconcile.Agree(cluster.GroupReplicas, counts))
	return in
}

// lowerLimit returns the stricter of two limits, where 0 is none.
func lowerLimit(a, b int) int {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

func anyAutomatic(t *topology.Table) bool {
	for _, n := range t.Nodes {
		if n.Report.Host.Auto {
			return true
		}
	}
	return false
}

func hostOf(r topology.Report) planner.Host {
	h := planner.Host{
		Name: r.Name, Free: r.Host.Free, MinFree: r.Host.MinFree, Short: r.Host.Short, Holds: slices.Clone(r.Withdrawn),
		Host: layout.Host{ID: r.Node, Zone: r.Host.Zone, Machine: r.Host.Machine, Weight: r.Host.Weight, Auto: r.Host.Auto, MaxReplicas: r.Host.MaxReplicas, Seed: r.Host.Seed},
	}
	for _, replica := range r.Replicas {
		h.Holds = append(h.Holds, replica.GID)
	}
	if slices.Sort(h.Holds); !h.Auto {
		h.Roles = h.Holds
	}
	return h
}

// groupOf describes a Raft group by its leader's report.
func (s *Service) groupOf(t *topology.Table, gid shard.GID, newest uint64) planner.Group {
	g := planner.Group{GID: gid}
	at := slices.IndexFunc(t.Holders[gid], func(h topology.Held) bool { return h.Node == t.Leaders[gid] && h.Ready })
	if at < 0 {
		return g
	}
	leader := t.Holders[gid][at]
	moving := leader.States[migrate.Pulling] + leader.States[migrate.Leaving] + leader.States[migrate.BePulling] + leader.States[migrate.GCing]
	g.Led, g.Settled = true, gid == 0 || leader.Config == newest && moving == 0
	for _, server := range leader.Servers {
		live := slices.ContainsFunc(t.Holders[gid], func(h topology.Held) bool { return h.Server == server.ID && h.Fault == "" })
		g.Members = append(g.Members, planner.Member{
			Host: s.cfg.Peers.Name(shard.NodeOf(server.ID)), Voter: server.Voter, Live: live, Stalled: server.StandsStill.Milliseconds(),
		})
	}
	return g
}
