package admin

import (
	"context"
	"maps"
	"slices"
	"time"

	"shardkv/ctrler/permit"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/consensus"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/peers/peercall"
	"shardkv/node/peers/topology"
)

const (
	surveyTimeout = 1500 * time.Millisecond
	// uselessAfter is how long a voter may take nothing of the log or know no leader before it counts as down.
	uselessAfter = 10 * time.Second
)

// survey asks all nodes how they are. It also says whether the ctrler has a majority.
func (a *Service) survey(ctx context.Context, now int64) (seen permit.View, ctrlerRuns bool) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	type answer struct {
		process processState
		report  topology.Report
	}
	answers := askNodes(ctx, a.peers.Table(), func(ctx context.Context, node string) (answer, error) {
		// In the other order, the report of a process that has ended could vouch for its successor.
		process, _ := processCall.Ask(ctx, a.net, node, peercall.None{})
		report, err := a.freshReport(ctx, node)
		return answer{process, report}, err
	})
	v := view{Service: a, reports: map[string]topology.Report{}}
	plan := a.peers.Registry().Layout
	seen = permit.View{Now: now, Layout: plan.Num, Processes: map[string]permit.Process{}}
	transient := map[string]bool{}
	for node, got := range answers {
		v.reports[node] = got.report
		if got.process.ID != 0 {
			seen.Processes[got.report.Name] = got.process.Process
			transient[node] = !got.process.Serving
		}
	}
	gids := slices.Concat([]shard.GID{0}, v.groups(), slices.Collect(maps.Keys(plan.Groups)))
	slices.Sort(gids)
	for _, gid := range slices.Compact(gids) {
		if g, needed := v.votersOf(gid, plan, transient); needed {
			seen.Groups = append(seen.Groups, g)
		}
	}
	return seen, seen.Groups[0].HasMajority()
}

// votersOf describes a Raft group, and says whether the cluster needs it. transient marks the nodes that start or stop.
func (v view) votersOf(gid shard.GID, plan layout.Layout, transient map[string]bool) (g permit.Group, needed bool) {
	replicas := v.replicas(gid)
	leader, _ := best(replicas)
	g = permit.Group{Name: api.GroupName(uint32(gid)), Wanted: v.Voters(gid)}
	planned := plan.Groups[gid]
	incoming := slices.Clone(planned)
	var spares []string
	servers := leader.Servers
	if len(servers) == 0 {
		servers = v.gossipedServers(gid)
	}
	for _, s := range servers {
		node := shard.NodeOf(s.ID)
		name := v.name(node)
		if !s.Voter {
			spares = append(spares, name)
			continue
		}
		health := v.health(s, replicas[node], leader)
		if transient[node] {
			health = min(health, permit.Unsure)
		}
		g.Voters = append(g.Voters, permit.Voter{Node: name, Health: health})
		incoming = slices.DeleteFunc(incoming, func(host string) bool { return host == name })
	}
	g.Incoming = incoming
	if planned == nil && len(g.Voters) < g.Wanted {
		g.Incoming = spares
	}
	_, inConfig := v.peers.Config().Groups[gid]
	hasShards := slices.Max(leader.States[migrate.Absent+1:]) > 0
	if gid == 0 || inConfig || hasShards {
		return g, true
	}
	return v.forming(g, planned), len(planned) > 0 && !slices.Contains(plan.Leaving, gid)
}

// forming describes a group that the planner is about to give shards. Its hosts count as voters already.
func (v view) forming(g permit.Group, hosts []string) permit.Group {
	g = permit.Group{Name: g.Name, Wanted: g.Wanted}
	for _, name := range hosts {
		voter := permit.Voter{Node: name}
		for _, report := range v.reports {
			if report.Name == name {
				voter.Health = permit.Working
			}
		}
		g.Voters = append(g.Voters, voter)
	}
	return g
}

// gossipedServers stands in for the voters of a group when none answers, since they may only be slow.
func (v view) gossipedServers(gid shard.GID) (servers []consensus.Server) {
	for id, node := range v.peers.Table().Nodes {
		if gid == 0 && node.Ctrler || slices.Contains(node.Groups, gid) {
			servers = append(servers, consensus.Server{ID: id, Voter: true})
		}
	}
	return servers
}

// health judges a voter by its own report, which is zero if there is none, and by that of its leader.
func (v view) health(s consensus.Server, own, leader topology.Replica) permit.Health {
	id := shard.NodeOf(s.ID)
	node := v.peers.Table().Nodes[id]
	_, answered := v.reports[id]
	stalled, leaderless := node.Idle(own)
	switch {
	case !answered && node.Alive && !node.Deaf():
		return permit.Unsure
	case own.Server != s.ID || own.Fault != "" || max(s.StandsStill, leaderless) >= uselessAfter:
		return permit.Down
	case !leader.Ready || own.Leader != leader.Server || own.Term != leader.Term:
		return permit.Unsure
	case own.Applied+reconcile.MaxLag < leader.Commit || max(s.StandsStill, stalled) >= time.Second:
		return permit.Unsure
	}
	return permit.Working
}
