package topology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/membership"
)

// Directory holds what gossip, reports and refusals have said about the nodes, and
// publishes it as Tables. It makes no calls.
type Directory struct {
	self    string // node id
	members func() []membership.Member
	table   atomic.Pointer[Table]
	changed wake.Signal   // at each change of config or leader
	seen    chan struct{} // capacity 1: a new table or registry
	wake    chan struct{} // capacity 1: the Poller is to poll now

	mu      sync.Mutex // guards all below; not held while the host or the network is called
	config  shard.Config
	removed map[string]bool       // node ids
	nodes   map[string]*nodeState // by node id
	names   map[string]string     // node id -> name, of whoever was heard of
	leaders Leaders
}

// NewDirectory returns a directory that knows what gossip says.
func NewDirectory(self string, members func() []membership.Member) *Directory {
	d := &Directory{
		self: self, members: members, seen: make(chan struct{}, 1), wake: make(chan struct{}, 1),
		nodes: map[string]*nodeState{}, names: map[string]string{}, leaders: Leaders{},
	}
	d.rebuild()
	return d
}

// Wake asks for a round of polls.
func (d *Directory) Wake() { wake.Poke(d.wake) }

// Seen receives, coalesced, after a new table or SetRemoved. One receiver.
func (d *Directory) Seen() <-chan struct{} { return d.seen }

// SetConfig publishes a table with that config.
func (d *Directory) SetConfig(c shard.Config) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.config = c
	d.rebuild()
}

// SetRemoved keeps the nodes that are gone for good out of further tables.
func (d *Directory) SetRemoved(ids map[string]bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.removed = ids
	wake.Poke(d.seen)
}

// Forget drops what was heard from a Raft group before it was recovered.
func (d *Directory) Forget(gid shard.GID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.leaders, gid)
	for _, s := range d.nodes { // The last report of a lost node would make its replica a member again.
		if i := slices.IndexFunc(s.report.Replicas, func(r Replica) bool { return r.GID == gid }); i >= 0 {
			s.report.Replicas = slices.Clone(s.report.Replicas)
			s.report.Replicas[i] = Replica{GID: gid}
			s.fingerprint = s.report.fingerprint()
		}
		s.suspected = time.Now() // The relay may still have such a report.
	}
	d.rebuild()
	d.Wake()
}

// Table returns the present table.
func (d *Directory) Table() *Table { return d.table.Load() }

// rebuild publishes a new table. d.mu is held.
func (d *Directory) rebuild() {
	d.takeMembers()
	old := d.table.Load()
	t := &Table{
		Config: d.config, Nodes: make(map[string]Node, len(d.nodes)),
		Leaders: d.leaders.Nodes(), Holders: make(map[shard.GID][]Held), holding: make(map[shard.GID][]string),
	}
	for id, s := range d.nodes {
		n := Node{Member: s.member, Report: s.report, Offset: s.offset, at: s.at, progress: s.progress, failures: s.failures}
		n.Answers = id == d.self || s.answers()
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
	d.table.Store(t)
	if old == nil || old.Config.Num != t.Config.Num || !maps.Equal(old.Leaders, t.Leaders) {
		d.changed.Wake()
	}
	wake.Poke(d.seen)
}

// takeMembers takes over what gossip says. d.mu is held.
func (d *Directory) takeMembers() {
	present := make(map[string]bool)
	for _, m := range d.members() {
		if d.removed[m.Node] && m.Node != d.self {
			continue
		}
		s := d.nodes[m.Node]
		if s == nil {
			if len(d.nodes) >= maxNodes {
				continue
			}
			s = &nodeState{}
			d.nodes[m.Node] = s
		}
		s.member = m
		present[m.Node] = true
		d.name(m.Node, m.Name)
	}
	for id := range d.nodes {
		if !present[id] {
			delete(d.nodes, id)
			d.leaders.Forget(id)
		}
	}
}

// name remembers a node's name. d.mu is held.
func (d *Directory) name(node, name string) {
	if name == "" || node == "" {
		return
	}
	if len(d.names) >= maxNames {
		clear(d.names) // the living are heard of again within a second
	}
	d.names[node] = name
}

// Name returns the name that a node id goes by, "" if it was never heard of.
func (d *Directory) Name(node string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.names[node]
}

// Resolve returns the peer address of a node: what transport dials.
func (d *Directory) Resolve(node string) (string, error) {
	if n, ok := d.Table().Nodes[node]; ok && n.Peer != "" {
		return n.Peer, nil
	}
	for _, m := range d.members() { // not yet in the table
		if m.Node == node && m.Peer != "" {
			return m.Peer, nil
		}
	}
	return "", fmt.Errorf("node %s is not known", node)
}

// Changed returns a channel that is closed at the next change of config or
// leader. To miss none, take it before looking.
func (d *Directory) Changed() <-chan struct{} { return d.changed.Next() }

// NotLeader reports that a node does not lead a group or cannot be reached; hint
// is the node that it named instead, "" if none.
func (d *Directory) NotLeader(gid shard.GID, node, hint string) {
	d.mu.Lock()
	if d.leaders.Redirect(gid, node, hint) {
		d.rebuild()
	}
	d.mu.Unlock()
	d.Stale(gid)
}

// Stale reports that a group does not own a shard that Config gave it.
func (d *Directory) Stale(gid shard.GID) {
	d.suspect(func(s *nodeState) bool { return s.hosts(gid) })
	d.Wake()
}

// lead takes in what a replica says about its group's leader. d.mu is held.
func (d *Directory) lead(node string, r Replica) {
	if r.Running {
		l := Leader{Node: shard.NodeOf(r.Leader), Epoch: r.Epoch, Term: r.Term}
		s := d.nodes[l.Node]
		d.leaders.Observe(r.GID, Observation{Leader: l, From: node, Leading: r.Leading, Ready: r.Ready, Reachable: s != nil && !s.failing})
	}
}

// rebuildIfNews publishes a table if leaders changed. d.mu is held.
func (d *Directory) rebuildIfNews() {
	if !maps.Equal(d.Table().Leaders, d.leaders.Nodes()) {
		d.rebuild()
	}
}

// suspect has the matching nodes polled directly for a while, since the relay may
// reach a node that this one cannot, and its reports are older.
func (d *Directory) suspect(match func(*nodeState) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.nodes {
		if match(s) {
			s.suspected = time.Now()
		}
	}
}

// take records a report for the next table. d.mu is held.
func (d *Directory) take(s *nodeState, r Report) {
	for _, was := range s.report.Replicas { // The last leader of a retired group has no successor.
		if !slices.ContainsFunc(r.Replicas, func(is Replica) bool { return is.GID == was.GID }) {
			d.leaders.Redirect(was.GID, r.Node, "")
		}
	}
	s.hear(r)
	d.name(r.Node, r.Name)
	for _, replica := range r.Replicas {
		d.lead(r.Node, replica)
	}
}
