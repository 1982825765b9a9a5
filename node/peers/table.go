package peers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/wake"
	"shardkv/membership"
	"shardkv/migrate"
	"shardkv/node/peers/internal/topology"
)

// Table is what this node knows of the cluster. It is never changed.
type Table struct {
	Config  shard.Config         // the newest known
	Nodes   map[string]Node      // by node id, this node included
	Leaders map[shard.GID]string // node ids; the ctrler's is that of group 0
	Holders map[shard.GID][]Held // open replicas that answer, by node name

	holding map[shard.GID][]string // the nodes of Holders
	donors  []shard.GID            // see Peers.Donors
}

// Node is one node.
type Node struct {
	membership.Member        // Alive: gossip says so
	Answers           bool   // it answered lately
	Report            Report // the last one; empty if there is none
	Offset            int64  // its wall clock less ours at that report, ms

	at       time.Time // of the report
	progress map[shard.GID]topology.Progress
}

// Reachable tells whether the node is worth a call: it answers, or has not been
// asked yet and gossip calls it alive.
func (n Node) Reachable() bool { return n.Answers || n.Alive && n.Report.Node == "" }

// Resigned tells whether the node answers and has no replica of a group, nor is to
// have one: its roles do not name the group, or not any more.
func (n Node) Resigned(gid shard.GID) bool {
	return n.Answers && n.Report.Node != "" && !slices.ContainsFunc(n.Report.Replicas, func(r Replica) bool { return r.GID == gid })
}

// Held is a replica and the node that it is on.
type Held struct {
	Node string
	Replica
}

// nodeState is what is known of a node between two tables.
type nodeState struct {
	member   membership.Member
	report   Report
	at       time.Time // of the report; zero: none
	progress map[shard.GID]topology.Progress
	offset   int64
	polling  bool
	failing  bool // the last poll failed

	fingerprint uint64    // of the report
	relayed     bool      // the relay renews the report
	polled      time.Time // when the last poll began
	suspected   time.Time // see Peers.suspect
}

// answers says whether the node has answered lately, this node or the relay.
func (s *nodeState) answers() bool {
	limit := silentAfter
	if s.relayed && !s.failing {
		limit += relayAge
	}
	return !s.at.IsZero() && time.Since(s.at) < limit
}

// Table returns the present table.
func (p *Peers) Table() *Table { return p.table.Load() }

// rebuild publishes a new table. p.mu is held.
func (p *Peers) rebuild() {
	p.takeMembers()
	old := p.table.Load()
	t := &Table{
		Config: p.configs.Newest(), Nodes: make(map[string]Node, len(p.nodes)),
		Leaders: p.leaders.Nodes(), Holders: make(map[shard.GID][]Held), holding: make(map[shard.GID][]string),
	}
	for id, s := range p.nodes {
		n := Node{Member: s.member, Report: s.report, Offset: s.offset, at: s.at, progress: s.progress}
		n.Answers = id == p.cfg.Self || s.answers()
		t.Nodes[id] = n
		if !n.Answers {
			continue
		}
		for _, r := range s.report.Replicas {
			if r.Running {
				t.Holders[r.GID] = append(t.Holders[r.GID], Held{id, r})
			}
		}
	}
	for gid, held := range t.Holders {
		slices.SortFunc(held, func(a, b Held) int {
			return cmp.Or(cmp.Compare(t.Nodes[a.Node].Name, t.Nodes[b.Node].Name), cmp.Compare(a.Node, b.Node))
		})
		t.Holders[gid] = held
		for _, h := range held {
			t.holding[gid] = append(t.holding[gid], h.Node)
		}
	}
	t.donors = t.findDonors()
	p.table.Store(t)
	if old == nil || old.Config.Num != t.Config.Num || !maps.Equal(old.Leaders, t.Leaders) {
		p.changed.Wake()
	}
	wake.Poke(p.seen)
}

func (t *Table) findDonors() (donors []shard.GID) {
	for gid, held := range t.Holders {
		if slices.ContainsFunc(held, func(h Held) bool {
			return gid != 0 && h.Node == t.Leaders[gid] && (h.States[migrate.Leaving] > 0 || h.Config < t.Config.Num)
		}) {
			donors = append(donors, gid)
		}
	}
	slices.Sort(donors)
	return donors
}

// takeMembers takes over what gossip says. p.mu is held.
func (p *Peers) takeMembers() {
	present := make(map[string]bool)
	for _, m := range p.cfg.Members() {
		if p.registry.now.Hosts.Removed[m.Node] && m.Node != p.cfg.Self {
			continue
		}
		s := p.nodes[m.Node]
		if s == nil {
			if len(p.nodes) >= maxNodes {
				continue
			}
			s = &nodeState{}
			p.nodes[m.Node] = s
		}
		s.member = m
		present[m.Node] = true
		p.name(m.Node, m.Name)
	}
	for id := range p.nodes {
		if !present[id] {
			delete(p.nodes, id)
			p.leaders.Forget(id)
		}
	}
}

// name remembers a node's name. p.mu is held.
func (p *Peers) name(node, name string) {
	if name == "" || node == "" {
		return
	}
	if len(p.names) >= maxNames {
		clear(p.names) // the living are heard of again within a second
	}
	p.names[node] = name
}

// nameOf returns the name that a node id goes by, "" if it was never heard of.
func (p *Peers) nameOf(node string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.names[node]
}

// Name returns the name that a node id goes by, or went by before its disk was
// wiped, or the id itself.
func (p *Peers) Name(node string) string {
	if name := p.nameOf(node); name != "" {
		return name
	}
	return cmp.Or(p.Registry().Names[node], node)
}

// Resolve returns the peer address of a node: what transport dials.
func (p *Peers) Resolve(node string) (string, error) {
	if n, ok := p.Table().Nodes[node]; ok && n.Peer != "" {
		return n.Peer, nil
	}
	for _, m := range p.cfg.Members() { // not yet in the table
		if m.Node == node && m.Peer != "" {
			return m.Peer, nil
		}
	}
	return "", fmt.Errorf("node %s is not known", node)
}

// Config returns the newest config known here. It is shared: do not change it.
func (p *Peers) Config() shard.Config { return p.Table().Config }

// Leader returns the node that leads a group, "" if unknown, and where clients
// may be sent: "" too while that node may know an older config than this one,
// since it would send them back, and they give up after a few times.
func (p *Peers) Leader(gid shard.GID) (node, client string) {
	t := p.Table()
	node = t.Leaders[gid]
	if n := t.Nodes[node]; n.Report.Config >= t.Config.Num {
		client = n.Client
	}
	return node, client
}

// Hosts says whether this node holds a replica of the group.
func (p *Peers) Hosts(gid shard.GID) bool {
	_, ok := p.cfg.Local.Group(gid)
	return ok
}

// Replicas returns the nodes that answer and hold an open replica of the group.
// It is shared: do not change it.
func (p *Peers) Replicas(gid shard.GID) []string { return p.Table().holding[gid] }

// Donors returns the groups that may serve shards which Config gives to others, in
// order: those are to be pulled yet, or the group is behind. It is shared: do not
// change it.
func (p *Peers) Donors() []shard.GID { return p.Table().donors }

// Changed returns a channel that is closed at the next change of config or
// leader. To miss none, take it before looking.
func (p *Peers) Changed() <-chan struct{} { return p.changed.Next() }

// NotLeader reports that a node does not lead a group or cannot be reached; hint
// is the node that it named instead, "" if none.
func (p *Peers) NotLeader(gid shard.GID, node, hint string) {
	p.mu.Lock()
	if p.leaders.Redirect(gid, node, hint) {
		p.rebuild()
	}
	p.mu.Unlock()
	p.Stale(gid)
}

// Stale reports that a group does not own a shard that Config gave it.
func (p *Peers) Stale(gid shard.GID) {
	p.suspect(func(s *nodeState) bool { return s.hosts(gid) })
	p.Wake()
}

// lead takes in what a replica says about its group's leader. p.mu is held.
func (p *Peers) lead(node string, r Replica) {
	if r.Running {
		l := topology.Leader{Node: shard.NodeOf(r.Leader), Epoch: r.Epoch, Term: r.Term}
		s := p.nodes[l.Node]
		p.leaders.Observe(r.GID, topology.Observation{Leader: l, From: node, Leading: r.Leading, Ready: r.Ready, Reachable: s != nil && !s.failing})
	}
}

// rebuildIfNews publishes a table if leaders changed. p.mu is held.
func (p *Peers) rebuildIfNews() {
	if !maps.Equal(p.Table().Leaders, p.leaders.Nodes()) {
		p.rebuild()
	}
}

// hear takes over a report of the node. If the node was silent before, nobody knows what
// its replicas did meanwhile. So the last report is forgotten, and they begin anew.
func (s *nodeState) hear(r Report) {
	now := time.Now()
	if !s.answers() {
		s.progress = nil
	}
	progress := make(map[shard.GID]topology.Progress, len(r.Replicas))
	for _, is := range r.Replicas {
		progress[is.GID] = s.progress[is.GID].Next(is.sample(), now)
	}
	s.report, s.at, s.progress = r, now, progress
	s.fingerprint, s.relayed = r.fingerprint(), false
}

// deafAfter is how long a node may leave this one without an answer before it counts as
// deaf. If its process had ended, gossip would have noticed by then.
const deafAfter = 5 * time.Second

// Deaf tells whether the node runs, as gossip hears, and yet does not answer this one:
// its peer port cannot be reached from here, or it refuses the connection.
func (n Node) Deaf() bool { return n.Alive && !n.Answers && time.Since(n.at) >= deafAfter }

// Idle tells for how long the node's replica has not got on: applied nothing of what it
// knows to be committed, and known no leader. is: its state now.
func (n Node) Idle(is Replica) (applies, led time.Duration) {
	if !n.Answers {
		return 0, 0
	}
	now := time.Now()
	s := n.progress[is.GID].Next(is.sample(), now)
	return now.Sub(s.Applied), now.Sub(s.Led)
}

func (p Replica) sample() topology.Sample {
	if !p.Running {
		return topology.Sample{}
	}
	return topology.Sample{Server: p.Server, Applied: p.Applied, Commit: p.Commit, HasLeader: p.Leader != ""}
}
