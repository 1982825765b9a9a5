package node

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/peers"
)

// cluster is the api.Cluster of a node: it asks the other nodes for what it
// does not hold itself.
type cluster struct{ n *Node }

var _ api.Cluster = cluster{}

// gather asks every known node for its report.
func (n *Node) gather(ctx context.Context) map[string]peers.Report {
	return askNodes(ctx, n.peers.Table(), n.peers.NodeReport)
}

// askNodes asks every known node in parallel and returns the answers by node id.
func askNodes[T any](ctx context.Context, t *peers.Table, ask func(context.Context, string) (T, error)) map[string]T {
	answers := map[string]T{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for node := range t.Nodes {
		wg.Go(func() {
			if a, err := ask(ctx, node); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[node] = a
			}
		})
	}
	wg.Wait()
	return answers
}

// gatherShare is the part of the time there is in which all nodes are asked: the newest
// config may have to be fetched after that.
const gatherShare = 0.85

// firstPart bounds a step to a share of the time there is, so that a node that hangs in
// it leaves time for what comes after.
func firstPart(ctx context.Context, share float64) (context.Context, context.CancelFunc) {
	end, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Duration(share*float64(time.Until(end))))
}

// Status puts together what all nodes that answer say.
func (c cluster) Status(ctx context.Context) api.Status {
	n := c.n
	asking, cancel := firstPart(ctx, gatherShare)
	defer cancel()
	var shards holdings
	var passwords map[string]bool
	var wg sync.WaitGroup
	wg.Go(func() { shards = n.gatherShards(asking) })
	wg.Go(func() { passwords = askNodes(asking, n.peers.Table(), n.peers.HasPassword) })
	reports := n.gather(asking)
	wg.Wait()
	k := n.id.known()
	s := api.Status{Cluster: api.ClusterInfo{
		ID: k.ID, Name: n.cfg.Cluster.Name, Shards: n.cfg.Cluster.Shards, Placement: n.cfg.Cluster.Placement,
		CtrlerReplicas: n.voters(0), GroupReplicas: n.voters(1), // of any group
		Version: int(n.trans.Version()),
	}}
	for _, r := range reports {
		s.Config.Num = max(s.Config.Num, r.Config)
		s.Problems = append(s.Problems, r.Problems...)
	}
	slices.Sort(s.Problems)
	s.Problems = slices.Compact(s.Problems)
	newest := n.newest(ctx, max(s.Config.Num, shards.configNum()))
	s.Config.Num = max(s.Config.Num, newest.Num)
	p := picture{n, reports}
	s.Ctrler.Leader, s.Ctrler.Servers = p.raft(0)
	unserved := map[shard.GID]int{}
	for _, gid := range shards.outages(ctx, newest, n.peers.ConfigOf) {
		unserved[gid]++
	}
	for _, gid := range p.groups() {
		s.Groups = append(s.Groups, p.group(gid, newest, shards, unserved[gid]))
		delete(unserved, gid)
	}
	if len(unserved) > 0 {
		s.Problems = append(s.Problems, "some shards are not served: no group that answers has their data; start the nodes that are down")
	}
	s.Members = p.members()
	for i, m := range s.Members {
		if has, told := passwords[m.ID]; told {
			s.Members[i].HasPassword = &has
		}
	}
	s.Migrations = n.migrations(shards)
	return s
}

// newest returns the newest config known here, or config num if that is newer: others
// have it already.
func (n *Node) newest(ctx context.Context, num uint64) shard.Config {
	known := n.peers.Config()
	if num > known.Num {
		if c, err := n.peers.ConfigOf(ctx, num); err == nil {
			return c
		}
	}
	return known
}

// picture is the cluster as the reports that came in show it.
type picture struct {
	n       *Node
	reports map[string]peers.Report // by node id
}

// groups lists the gids that anybody knows of.
func (p picture) groups() []shard.GID {
	gids := map[shard.GID]bool{}
	for gid := range p.n.peers.Registry().Groups {
		gids[gid] = true
	}
	for gid := range p.n.peers.Config().Groups {
		gids[gid] = true
	}
	for _, node := range p.n.peers.Table().Nodes {
		for _, gid := range node.Groups {
			gids[gid] = true
		}
	}
	return slices.Sorted(maps.Keys(gids))
}

// replicas returns the running replicas of a group, by node id.
func (p picture) replicas(gid shard.GID) map[string]peers.Replica {
	found := map[string]peers.Replica{}
	for node, r := range p.reports {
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
func best(replicas map[string]peers.Replica) (best peers.Replica, leader string) {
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
func (p picture) raft(gid shard.GID) (leader string, servers []api.Server) {
	replicas := p.replicas(gid)
	b, leading := best(replicas)
	median, all := p.clock(b), p.clocks()
	for _, s := range b.Servers {
		node := shard.NodeOf(s.ID)
		r, answers := replicas[node]
		answers = answers && r.Server == s.ID
		server := api.Server{Node: p.n.peers.Name(node), Voter: s.Voter, Alive: answers, Leader: node == leading && answers, FailedBecause: p.fault(gid, node)}
		server.Wiped = !answers && p.wiped(node, server.Node)
		if answers {
			server.Applied = r.Applied
			server.ClockOffset = float64(farther(p.offset(node)-median, p.offset(node)-all)) / 1000
			applies, led := p.n.peers.Table().Nodes[node].Idle(r)
			server.StandsStill = max(s.StandsStill, applies).Seconds()
			if leading != "" && !server.Leader {
				server.Unled = led.Seconds()
			}
		}
		servers = append(servers, server)
	}
	slices.SortFunc(servers, func(a, b api.Server) int { return cmp.Compare(a.Node, b.Node) })
	if leading != "" {
		leader = p.n.peers.Name(leading)
	}
	return leader, servers
}

// wiped tells whether a node of that name answers under another id: its data
// directory is a new one.
func (p picture) wiped(node, name string) bool {
	for id, r := range p.reports {
		if id != node && r.Name == name {
			return true
		}
	}
	return false
}

// fault returns why a node's replica does not run.
func (p picture) fault(gid shard.GID, node string) string {
	for _, r := range p.reports[node].Replicas {
		if r.GID == gid {
			return r.Fault
		}
	}
	return ""
}

// offset is a node's wall clock less this node's, in ms, at its last poll.
func (p picture) offset(node string) int64 { return p.n.peers.Table().Nodes[node].Offset }

// clock returns the lower median of the offsets of a group's voters.
func (p picture) clock(r peers.Replica) int64 {
	var offsets []int64
	for _, s := range r.Servers {
		node := shard.NodeOf(s.ID)
		if _, answers := p.reports[node]; s.Voter && answers {
			offsets = append(offsets, p.offset(node))
		}
	}
	return lowerMedian(offsets)
}

// clocks returns the lower median of the offsets of all nodes: a group of one voter has
// nobody to differ from, but shards move between groups.
func (p picture) clocks() int64 {
	var offsets []int64
	for node := range p.reports {
		offsets = append(offsets, p.offset(node))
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

func (p picture) group(gid shard.GID, newest shard.Config, held holdings, unserved int) api.Group {
	b, _ := best(p.replicas(gid))
	reg, formed := p.n.peers.Registry().Groups[gid]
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
	g.Leader, g.Servers = p.raft(gid)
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

func (p picture) members() (list []api.Member) {
	for id, node := range p.n.peers.Table().Nodes {
		_, answers := p.reports[id]
		m := api.Member{
			Node: node.Name, ID: id, Alive: answers, Client: node.Client, Peer: node.Peer, Gossip: node.Gossip,
			HTTP: node.HTTP, Ctrler: node.Ctrler, Version: node.Version, Deaf: !answers && node.Deaf(),
		}
		for _, gid := range node.Groups {
			m.Groups = append(m.Groups, uint32(gid))
		}
		list = append(list, m)
	}
	list = append(list, p.unheard(list)...)
	slices.SortFunc(list, func(a, b api.Member) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID)) })
	return list
}

// unheard lists the nodes of Raft servers that are not among the members: gossip does
// not tell a node of those that died before it started. One whose disk was wiped is
// there under its new id.
func (p picture) unheard(members []api.Member) (list []api.Member) {
	for _, gid := range append([]shard.GID{0}, p.groups()...) {
		b, _ := best(p.replicas(gid))
		for _, s := range b.Servers {
			id := shard.NodeOf(s.ID)
			name := p.n.peers.Name(id)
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

// allServing says whether this node sees every shard served and nothing moving.
func (n *Node) allServing(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, api.StatusBudget)
	defer cancel()
	s := cluster{n}.Status(ctx)
	serving := 0
	for _, g := range s.Groups {
		if g.States.Pulling+g.States.BePulling+g.States.GCing > 0 || g.InConfig && g.Leader == "" {
			return false
		}
		serving += g.States.Serving
	}
	return serving == s.Cluster.Shards
}
