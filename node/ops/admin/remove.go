package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/node/api"
)

const (
	// removeGrace is how long gossip and elections get to notice that a node has just died.
	removeGrace = 8 * time.Second
	// successorWait is how long the answer waits for other replicas to take the votes.
	successorWait = 20 * time.Second
	// unheardGrace is how long gossip gets to tell this node of one that has just joined.
	unheardGrace = 3 * time.Second
	removePoll   = 200 * time.Millisecond
)

// RemoveNode records that a dead node is gone for good, and waits until the Raft
// groups have dropped it. It may be repeated.
func (a *Service) RemoveNode(ctx context.Context, name string) ([]api.Left, error) {
	if a.id.Cluster().ID == "" {
		return nil, api.Unavailable("the cluster has not formed: there is nothing to remove a node from")
	}
	if err := a.requireJoined(); err != nil {
		return nil, err
	}
	ids, err := a.awaitDead(ctx, name)
	if err != nil {
		return nil, err
	}
	if err := a.peers.RemoveNodes(ctx, ids); err != nil {
		return nil, api.InDoubt("the ctrler has not confirmed the removal (%v): run `shardkv node remove %s` again", err, name)
	}
	for start := time.Now(); wake.Sleep(ctx, removePoll); {
		s := a.boundedStatus(ctx)
		waits := ctx.Err() != nil || !a.peers.Registry().Hosts.Removed[ids[0]]
		var left []api.Left
		for _, g := range raftGroups(s) {
			wanted := a.Voters(shard.GID(g.GID))
			waits = waits || hasServer(g, name) || time.Since(start) < successorWait && awaitsVoter(s, g, wanted)
			if live, all := api.CountVoters(g.Servers); g.Leader != "" && !s.Drained(g.GID) {
				left = append(left, api.Left{GID: g.GID, Voters: all, Wanted: wanted, Tolerates: live - (all/2 + 1), Planned: g.Planned})
			}
		}
		if !waits {
			return left, nil
		}
	}
	return nil, api.InDoubt("%s is removed, but a Raft group still counts it until it has a leader: see `shardkv status`", name)
}

// awaitsVoter says whether a group lacks a voter and a live node could become one.
func awaitsVoter(s api.Status, g api.Group, wanted int) bool {
	live, all := api.CountVoters(g.Servers)
	hosts := 0
	for _, m := range s.Members {
		if m.Alive && (g.Planned && m.Auto && !m.Draining && !s.RebalancePaused || g.GID == 0 && m.Ctrler || slices.Contains(m.Groups, g.GID)) {
			hosts++
		}
	}
	return live > all/2 && all < wanted && hosts > live
}

// awaitDead returns the ids of the node of that name, at least one, once it can be removed.
func (a *Service) awaitDead(ctx context.Context, name string) ([]string, error) {
	if err := a.needRegistry(ctx); err != nil {
		return nil, err
	}
	for start := time.Now(); ; {
		ids, nodes := a.idsOf(name), a.peers.Table().Nodes // before the status: a node that starts later is not among them
		s := a.boundedStatus(ctx)
		if len(ids) == 0 {
			if len(a.idsOf(name)) > 0 { // The status has renewed the registry.
				continue
			}
			return nil, api.Refused("there is no node %.70q: `shardkv members` lists them", name)
		}
		if at := slices.IndexFunc(s.Members, func(m api.Member) bool { return m.Node == name && m.Alive }); at >= 0 {
			return nil, api.Refused("%s is alive: %s", name, removeLive(s, s.Members[at]))
		}
		err := checkDispensable(s, name)
		if slices.ContainsFunc(ids, func(id string) bool { return a.peers.Table().Nodes[id].Alive }) {
			err = api.Refused("%s is alive according to gossip, though it does not answer this node: stop it first", name)
		}
		asked := slices.ContainsFunc(ids, func(id string) bool { return nodes[id].Node != "" || a.peers.Registry().Hosts.Removed[id] })
		if err == nil && (asked || time.Since(start) > unheardGrace) || time.Since(start) > removeGrace {
			return ids, err
		}
		if !wake.Sleep(ctx, removePoll) {
			return nil, cmp.Or(err, ctx.Err())
		}
	}
}

// removeLive says how a node that runs is taken out of the cluster.
func removeLive(s api.Status, m api.Member) string {
	switch {
	case m.Auto:
		return "run `shardkv node drain " + m.Node + "`, which moves its replicas first"
	case !m.Ctrler && len(m.Groups) > 0 && !slices.ContainsFunc(m.Groups, func(gid uint32) bool { return !s.Drained(gid) }):
		return "its groups have no shards, so stop it and run this command again"
	}
	return "run `shardkv node leave` there, or stop it first"
}

// checkDispensable refuses while a group without a majority may need the node's replica.
func checkDispensable(s api.Status, name string) error {
	at := slices.IndexFunc(s.Members, func(m api.Member) bool { return m.Node == name })
	for _, g := range raftGroups(s) {
		live, all := api.CountVoters(g.Servers)
		switch {
		case g.Leader != "" && live > all/2:
		case g.GID == 0:
			return api.Unavailable("the ctrler has no leader, nothing was changed: start its nodes, or run `shardkv ctrler recover --from NODE` first")
		case s.Drained(g.GID):
		case hasServer(g, name), all == 0 && (at < 0 || slices.Contains(s.Members[at].Groups, g.GID)):
			return api.Refused("group %d has no leader and may need the data on %s: start its nodes, or run `shardkv group recover %[1]d --from NODE` or `shardkv group abandon %[1]d` first", g.GID, name)
		}
	}
	return nil
}

// forgetRemoved takes removed nodes out of a status, and the drained groups that went with them.
func (a *Service) forgetRemoved(s *api.Status) {
	reg := a.peers.Registry()
	if len(reg.Hosts.Removed) == 0 {
		return
	}
	s.Members = slices.DeleteFunc(s.Members, func(m api.Member) bool { return reg.Hosts.Removed[m.ID] })
	var groups []api.Group
	for _, g := range s.Groups {
		if g.Leader == "" && s.Drained(g.GID) {
			if !slices.ContainsFunc(s.Members, func(m api.Member) bool { return slices.Contains(m.Groups, g.GID) }) {
				continue
			}
			g.Servers = slices.DeleteFunc(g.Servers, func(r api.Server) bool {
				return !slices.ContainsFunc(s.Members, func(m api.Member) bool { return m.Node == r.Node })
			})
		}
		groups = append(groups, g)
	}
	s.Groups = groups
}

// raftGroups returns the ctrler, as group 0, and the groups.
func raftGroups(s api.Status) []api.Group {
	return append([]api.Group{{Leader: s.Ctrler.Leader, Servers: s.Ctrler.Servers, Planned: s.Ctrler.Planned}}, s.Groups...)
}

func hasServer(g api.Group, name string) bool {
	return slices.ContainsFunc(g.Servers, func(r api.Server) bool { return r.Node == name })
}

func (a *Service) boundedStatus(ctx context.Context) api.Status {
	ctx, cancel := context.WithTimeout(ctx, api.StatusBudget)
	defer cancel()
	return a.Status(ctx)
}

// needRegistry waits until a node that has just started knows the names of former nodes.
func (a *Service) needRegistry(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, removeGrace)
	defer cancel()
	for a.peers.Registry().Cluster.ID == "" {
		if !wake.Sleep(ctx, removePoll) {
			return api.Unavailable("no ctrler node has answered this node, nothing was changed: see `shardkv status`")
		}
	}
	return nil
}

// idsOf returns the ids that a name has had, one for each data directory.
func (a *Service) idsOf(name string) (ids []string) {
	for id, known := range a.peers.Registry().Names {
		if known == name {
			ids = append(ids, id)
		}
	}
	for id, n := range a.peers.Table().Nodes {
		if n.Name == name {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
