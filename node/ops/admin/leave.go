package admin

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/peers/topology"
)

// reportAge is how long a leader may act on an old report in which this node
// still offered its replicas: nodes poll each other every second.
const reportAge = 1500 * time.Millisecond

// LeavePlan is what it takes for this node to leave its Raft groups.
type LeavePlan struct {
	Groups  []api.Left // what becomes of the groups in which it votes
	servers []localServer
}

// PlanLeave refuses unless every group keeps a live majority without this node.
func (a *Service) PlanLeave(ctx context.Context) (plan LeavePlan, err error) {
	if a.id.Cluster().ID == "" {
		return plan, api.Unavailable("the cluster has not formed: there is nothing to leave")
	}
	if a.cfg.Roles.Auto {
		return plan, api.Refused("this node has automatic roles: run `shardkv node drain %s`, which moves its replicas first", a.cfg.Name)
	}
	if err := a.needRegistry(ctx); err != nil {
		return plan, err
	}
	status := a.boundedStatus(ctx)
	servers, silent := a.servers(ctx)
	var drained []shard.GID // that cannot let this node go; those with shards are told of first
	for _, gid := range silent {
		if !status.Drained(uint32(gid)) {
			return plan, api.Refused("no replica of %s answers, so nobody can say whether it can do without this node: start its other nodes first", api.GroupName(gid))
		}
		drained = append(drained, gid)
	}
	for _, s := range servers {
		switch err, needed := s.checkRemoval(), !status.Drained(uint32(s.gid)); {
		case err != nil && needed:
			return plan, err
		case err != nil:
			drained = append(drained, s.gid)
		case needed:
			g, votes := s.afterRemoval(a.Voters(s.gid))
			if g.Planned = a.peers.Registry().Layout.Groups[s.gid] != nil; votes && !slices.Contains(plan.Groups, g) {
				plan.Groups = append(plan.Groups, g)
			}
		}
	}
	if len(drained) > 0 {
		return plan, api.Refused("group %d has no shard, and too few voters to let this node go: stop this node, then run `shardkv node remove %s` at another",
			drained[0], a.cfg.Name)
	}
	plan.servers = servers
	return plan, nil
}

// RemoveServers removes this node's servers from their groups, again if a leader
// readmits one on an old report. The node must have stopped offering them.
func (a *Service) RemoveServers(ctx context.Context, plan LeavePlan) error {
	for servers := plan.servers; len(servers) > 0; {
		for _, s := range servers {
			if err := a.peers.Remove(ctx, s.gid, s.server); err != nil {
				return api.InDoubt("%s still counts this node: %v; try again", api.GroupName(s.gid), err)
			}
		}
		if !wake.Sleep(ctx, reportAge) {
			return api.InDoubt("%s may still count this node: try again", api.GroupName(servers[0].gid))
		}
		servers, _ = a.servers(ctx) // a group that is silent now has let it go before
	}
	return nil
}

// localServer is this node's membership of one Raft group.
type localServer struct {
	gid     shard.GID
	node    string // this one
	server  string
	members []consensus.Server
	answers map[string]bool // node ids of those that run a replica
}

// servers lists the servers of this node and of its former data directories in all Raft
// groups, as their leaders see them, and names the groups of its roles of which nobody answers.
func (a *Service) servers(ctx context.Context) (servers []localServer, silent []shard.GID) {
	ctx, cancel := context.WithTimeout(ctx, api.StatusBudget)
	defer cancel()
	v := view{Service: a, reports: a.gather(ctx)}
	former := slices.DeleteFunc(a.idsOf(a.cfg.Name), func(id string) bool { return id == a.id.Node() || v.reports[id].Node != "" })
	formed := a.peers.Registry().Groups
	for _, gid := range append([]shard.GID{0}, v.groups()...) {
		replicas := v.replicas(gid)
		for _, id := range append(former, a.id.Node()) {
			servers = append(servers, serversOf(id, gid, replicas)...)
		}
		if _, exists := formed[gid]; len(replicas) == 0 && a.takesPart(gid, exists) {
			silent = append(silent, gid)
		}
	}
	return servers, silent
}

// takesPart says whether a group may count on this node; one that has not formed
// counts on nobody.
func (a *Service) takesPart(gid shard.GID, formed bool) bool {
	if gid == 0 {
		return a.cfg.Roles.Ctrler // the cluster has formed
	}
	return formed && slices.Contains(a.cfg.Roles.Groups, gid)
}

// serversOf lists a node's servers in a group, given the replicas that answer. The
// server ids come from the group: the node does not know its own one if that
// replica is damaged, and an older one may still be counted beside its present one.
func serversOf(node string, gid shard.GID, replicas map[string]topology.Replica) (servers []localServer) {
	b, _ := best(replicas)
	s := localServer{gid: gid, node: node, members: b.Servers, answers: map[string]bool{}}
	for other := range replicas {
		s.answers[other] = true
	}
	for _, m := range b.Servers {
		if shard.NodeOf(m.ID) == node {
			s.server = m.ID
			servers = append(servers, s)
		}
	}
	return servers
}

// checkRemoval says why the group cannot do without this node, or nil.
func (s localServer) checkRemoval() error {
	voting, voters, live, _ := s.count()
	switch {
	case !voting || live > voters/2:
		return nil
	case voters == 0:
		return api.Refused("this node is the only voter of %s: nobody could lead it any more; give another node that role and a vote first", api.GroupName(s.gid))
	default:
		return api.Refused("%s would lose its live majority: %d of its other voters answer, %d of %d are needed: start the others first",
			api.GroupName(s.gid), live, voters/2+1, voters)
	}
}

// afterRemoval says what becomes of the group without this node, if that votes. Further
// copies that answer take its place.
func (s localServer) afterRemoval(wanted int) (_ api.Left, votes bool) {
	voting, voters, live, copies := s.count()
	more := min(copies, max(0, wanted-voters))
	voters, live = voters+more, live+more
	return api.Left{GID: uint32(s.gid), Voters: voters, Wanted: wanted, Tolerates: live - (voters/2 + 1)}, voting
}

// count says whether this node votes, how many others do, how many of them
// answer, and how many others answer that only keep a copy.
func (s localServer) count() (voting bool, voters, live, copies int) {
	for _, m := range s.members {
		node := shard.NodeOf(m.ID)
		switch {
		case node == s.node:
			voting = voting || m.Voter
		case m.Voter:
			voters++
			if s.answers[node] {
				live++
			}
		case s.answers[node]:
			copies++
		}
	}
	return voting, voters, live, copies
}
