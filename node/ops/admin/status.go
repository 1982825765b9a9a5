package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/peers/peercall"
	"shardkv/node/peers/topology"
)

// Status puts together what all nodes that answer say.
func (a *Service) Status(ctx context.Context) api.Status {
	asking, cancel := firstPart(ctx, gatherShare)
	defer cancel()
	var w work
	var passwords map[string]bool
	var warnings, differing []string
	var permits timedPermits
	var wg sync.WaitGroup
	wg.Go(func() { w = a.gatherWork(asking) })
	wg.Go(func() { passwords = askNodes(asking, a.peers.Table(), a.peers.HasPassword) })
	wg.Go(func() { warnings = a.gatherWarnings(asking) })
	wg.Go(func() { permits, _ = askCtrler(asking, a, readPermitsCall, peercall.None{}) })
	wg.Go(func() { differing = a.differingSettings(asking) })
	reports := a.gather(asking)
	wg.Wait()
	k := a.id.Cluster()
	s := api.Status{Warnings: append(warnings, differing...), Cluster: api.ClusterInfo{
		ID: k.ID, Name: a.cfg.Cluster.Name, Shards: a.cfg.Cluster.Shards, Placement: a.cfg.Cluster.Placement,
		CtrlerReplicas: a.Voters(0), GroupReplicas: a.Voters(1), // of any group
		Version: int(a.version()),
	}}
	for _, r := range reports {
		s.Config.Num = max(s.Config.Num, r.Config)
		s.Problems = append(s.Problems, r.Problems...)
	}
	slices.Sort(s.Problems)
	s.Problems = slices.Compact(s.Problems)
	newest := a.newest(ctx, max(s.Config.Num, w.held.configNum()))
	s.Config.Num = max(s.Config.Num, newest.Num)
	v := view{Service: a, reports: reports}
	if _, leader := best(v.replicas(0)); leader == "" && slices.ContainsFunc(v.members(), func(m api.Member) bool { return m.Node == m.ID }) {
		v.names = a.loggedNames(ctx)
	}
	s.Ctrler.Leader, s.Ctrler.Servers = v.raft(0)
	unserved := map[shard.GID]int{}
	for _, gid := range w.held.outages(ctx, newest, a.peers.ConfigOf) {
		unserved[gid]++
	}
	for _, gid := range v.groups() {
		s.Groups = append(s.Groups, v.group(gid, newest, w.held, unserved[gid]))
		delete(unserved, gid)
	}
	if len(unserved) > 0 {
		s.Problems = append(s.Problems, "some shards are not served: no group that answers has their data; start the nodes that are down")
	}
	s.Members = v.members()
	for i, m := range s.Members {
		s.Members[i].DiskUsed = w.usage[m.ID].Used
		s.Members[i].DiskFree = w.usage[m.ID].Free
		if has, told := passwords[m.ID]; told {
			s.Members[i].HasPassword = &has
		}
	}
	s.Migrations = w.withQueued(ctx, newest, a.peers.ConfigOf)
	s.Warnings = append(s.Warnings, a.familyWarnings(ctx, newest, w.held)...)
	left := w.bytesLeft(newest, a.peers.Name)
	s.PlanBytesLeft = left.total()
	s.PlanSecondsLeft = w.secondsLeft(left)
	v.addPlan(&s, w.plan)
	a.forgetRemoved(&s)
	a.addCounts(&s)
	permits.addTo(&s)
	return s
}

// view is the cluster as the reports that came in show it.
type view struct {
	*Service
	reports map[string]topology.Report // by node id
	names   map[string]string          // by node id, for those that peers cannot name
}

func (v view) name(node string) string {
	if name := v.peers.Name(node); name != node {
		return name
	}
	return cmp.Or(v.names[node], node)
}

// groups lists the gids that anybody knows of.
func (v view) groups() []shard.GID {
	gids := map[shard.GID]bool{}
	for gid := range v.peers.Registry().Groups {
		gids[gid] = true
	}
	for gid := range v.peers.Config().Groups {
		gids[gid] = true
	}
	for _, node := range v.peers.Table().Nodes {
		for _, gid := range node.Groups {
			gids[gid] = true
		}
	}
	return slices.Sorted(maps.Keys(gids))
}

// replicas returns the running replicas of a group, by node id.
func (v view) replicas(gid shard.GID) map[string]topology.Replica {
	found := map[string]topology.Replica{}
	for node, r := range v.reports {
		for _, replica := range r.Replicas {
			if replica.GID == gid && replica.Running {
				found[node] = replica
			}
		}
	}
	return found
}

// best returns the replica that knows most of the group: its leader, else the
// most advanced one; and the leader's node, "" if none answers.
func best(replicas map[string]topology.Replica) (best topology.Replica, leader string) {
	for _, node := range slices.Sorted(maps.Keys(replicas)) {
		switch r := replicas[node]; {
		case r.Ready && (leader == "" || r.Term > best.Term):
			best, leader = r, node
		case leader == "" && r.Applied >= best.Applied:
			best = r
		}
	}
	return best, leader
}

// raft describes a Raft group's servers by its most knowing replica.
func (v view) raft(gid shard.GID) (leader string, servers []api.Server) {
	replicas := v.replicas(gid)
	b, leading := best(replicas)
	median, all := v.clock(b), v.clocks()
	for _, s := range b.Servers {
		node := shard.NodeOf(s.ID)
		r, answers := replicas[node]
		answers = answers && r.Server == s.ID
		server := api.Server{Node: v.name(node), Voter: s.Voter, Alive: answers, Leader: node == leading && answers, FailedBecause: v.fault(gid, node)}
		server.Wiped = !answers && v.wiped(node, server.Node)
		if answers {
			server.Applied = r.Applied
			server.ClockOffset = float64(farther(v.offset(node)-median, v.offset(node)-all)) / 1000
			applies, led := v.peers.Table().Nodes[node].Idle(r)
			server.StandsStill = max(s.StandsStill, applies).Seconds()
			if leading != "" && !server.Leader {
				server.Unled = led.Seconds()
			}
		}
		servers = append(servers, server)
	}
	slices.SortFunc(servers, func(a, b api.Server) int { return cmp.Compare(a.Node, b.Node) })
	if leading != "" {
		leader = v.peers.Name(leading)
	}
	return leader, servers
}

// wiped tells whether a node of that name answers under another id: its data
// directory is a new one.
func (v view) wiped(node, name string) bool {
	for id, r := range v.reports {
		if id != node && r.Name == name {
			return true
		}
	}
	return false
}

// fault returns why a node's replica does not run.
func (v view) fault(gid shard.GID, node string) string {
	for _, r := range v.reports[node].Replicas {
		if r.GID == gid {
			return r.Fault
		}
	}
	return ""
}

// offset is a node's wall clock less this node's, in ms, at its last poll.
func (v view) offset(node string) int64 { return v.peers.Table().Nodes[node].Offset }

// clock returns the lower median of the offsets of a group's voters.
func (v view) clock(r topology.Replica) int64 {
	var offsets []int64
	for _, s := range r.Servers {
		node := shard.NodeOf(s.ID)
		if _, answers := v.reports[node]; s.Voter && answers {
			offsets = append(offsets, v.offset(node))
		}
	}
	return lowerMedian(offsets)
}

// clocks returns the lower median of the offsets of all nodes: a group of one voter has
// nobody to differ from, but shards move between groups.
func (v view) clocks() int64 {
	var offsets []int64
	for node := range v.reports {
		offsets = append(offsets, v.offset(node))
	}
	return lowerMedian(offsets)
}

func lowerMedian(offsets []int64) int64 {
	if len(offsets) == 0 {
		return 0
	}
	slices.Sort(offsets)
	return offsets[(len(offsets)-1)/2]
}

// farther returns the one that is farther from 0.
func farther(a, b int64) int64 {
	if max(b, -b) > max(a, -a) {
		return b
	}
	return a
}

func (v view) group(gid shard.GID, newest shard.Config, held holdings, unserved int) api.Group {
	b, _ := best(v.replicas(gid))
	reg, formed := v.peers.Registry().Groups[gid]
	_, in := newest.Groups[gid]
	g := api.Group{
		GID: uint32(gid), InConfig: in, ConfigNum: b.Config, Keys: b.Keys, Bytes: b.Bytes,
		Epoch: cmp.Or(reg.Epoch, b.Epoch), Formed: formed || in || unserved > 0 || b.Epoch > 0,
		States: api.States{
			Serving: b.States[migrate.Serving], Pulling: b.States[migrate.Pulling],
			BePulling: b.States[migrate.BePulling] + b.States[migrate.Leaving], GCing: b.States[migrate.GCing],
		},
	}
	for _, owner := range newest.Owners {
		if owner == gid {
			g.Shards++
		}
	}
	g.Leader, g.Servers = v.raft(gid)
	switch {
	case g.Leader == "":
		g.States.Serving, g.Unserved, g.SizeUnknown = 0, unserved, in || unserved > 0
	case !held.led(gid):
		g.SizeUnknown = true
	default:
		g.Keys, g.Bytes = 0, 0
		for _, h := range held[gid][0].Shards {
			size := held.size(gid, h.Shard)
			g.Keys, g.Bytes, g.SizeUnknown = g.Keys+size.Keys, g.Bytes+size.Bytes, g.SizeUnknown || !size.SizeKnown
		}
	}
	return g
}

func (v view) members() (list []api.Member) {
	for id, node := range v.peers.Table().Nodes {
		_, answers := v.reports[id]
		m := api.Member{
			Node: node.Name, ID: id, Alive: answers, Client: node.Client, Peer: node.Peer, Gossip: node.Gossip,
			HTTP: node.HTTP, Ctrler: node.Ctrler, Version: node.Version, Deaf: !answers && node.Deaf(),
		}
		for _, gid := range node.Groups {
			m.Groups = append(m.Groups, uint32(gid))
		}
		list = append(list, m)
	}
	list = append(list, v.unheard(list)...)
	slices.SortFunc(list, func(a, b api.Member) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID)) })
	return list
}

// unheard lists the nodes of Raft servers that are not among the members: gossip does
// not tell a node of those that died before it started. One whose disk was wiped is
// there under its new id.
func (v view) unheard(members []api.Member) (list []api.Member) {
	for _, gid := range append([]shard.GID{0}, v.groups()...) {
		b, _ := best(v.replicas(gid))
		for _, s := range b.Servers {
			id := shard.NodeOf(s.ID)
			name := v.name(id)
			if slices.ContainsFunc(members, func(m api.Member) bool { return m.ID == id || m.Node == name }) {
				continue
			}
			at := slices.IndexFunc(list, func(m api.Member) bool { return m.ID == id })
			if at < 0 {
				at, list = len(list), append(list, api.Member{Node: name, ID: id})
			}
			if gid == 0 {
				list[at].Ctrler = true
			} else {
				list[at].Groups = append(list[at].Groups, uint32(gid))
			}
		}
	}
	return list
}
