package topology

import (
	"cmp"
	"slices"
	"time"

	"shardkv/internal/shard"
)

// relay returns the node that polls all others on this node's behalf: the ctrler's
// leader, which needs their reports anyway, or else the first node by id, one of the ctrler if possible.
// In a small cluster each node is its own relay. p.mu is held.
func (p *Poller) relay() string {
	if len(p.nodes) <= maxMesh {
		return p.self
	}
	if s := p.nodes[p.leaders[0].Node]; s != nil && !s.failing {
		return s.member.Node
	}
	first, ctrler := "", false
	for id, s := range p.nodes {
		if s.member.Alive && !s.failing && (first == "" || s.member.Ctrler && !ctrler || s.member.Ctrler == ctrler && id < first) {
			first, ctrler = id, s.member.Ctrler
		}
	}
	return cmp.Or(first, p.self)
}

// direct says whether this node polls s itself. Leaders change voters by these
// reports, so those of a group's other nodes are never second-hand. p.mu is held.
func (p *Poller) direct(s *nodeState, relay string) bool {
	return p.needed(s, relay) || s.failing || !s.member.Alive
}

// needed says whether s is polled in every round, whatever the load. p.mu is held.
func (p *Poller) needed(s *nodeState, relay string) bool {
	self := p.nodes[p.self]
	if self == nil || s == self || relay == p.self || relay == s.member.Node {
		return true
	}
	return time.Since(s.suspected) < suspectFor || slices.ContainsFunc(self.member.Groups, s.hosts)
}

// startExtraPolls polls nodes in place of the relay. Those whose last poll was slow or failed
// share maxMesh polls a second: under overload that is most of them, and all nodes polling
// each other would keep it so. p.mu is held.
func (p *Poller) startExtraPolls(nodes []*nodeState) {
	slow := 0
	for _, s := range p.nodes {
		if s.slow {
			slow++
		}
	}
	backoff := pollEvery * time.Duration(slow) / maxMesh
	for _, s := range nodes {
		if !s.slow || slow <= maxMesh || time.Since(s.polled) >= backoff {
			p.startPoll(s)
		}
	}
}

// roundsApart is the least time between two rounds of polls. Both the wake-ups and
// the cost of a round grow with the cluster.
func (p *Poller) roundsApart() time.Duration {
	return min(time.Duration(max(len(p.Table().Nodes)-maxMesh, 0))*apartPerNode, pollEvery)
}

// pollAll starts a round that renews the report of every node.
func (p *Poller) pollAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	relay := p.relay()
	var extra []*nodeState
	for _, s := range p.nodes {
		if p.needed(s, relay) {
			p.startPoll(s)
		} else if p.direct(s, relay) {
			extra = append(extra, s)
		}
	}
	p.startExtraPolls(extra)
	if relay != p.self && !p.relaying {
		p.relaying = p.Tasks.Go(func() { p.pollRelay(relay) })
	}
}

// pollUrgent polls, between two rounds, up to maxMesh nodes that are newly suspected
// or may know a missing leader. The order of the map varies the choice.
func (p *Poller) pollUrgent(leaderless map[string]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	left := maxMesh
	for id, s := range p.nodes {
		if left > 0 && (leaderless[id] || s.suspected.After(s.polled)) && p.startPoll(s) {
			left--
		}
	}
}

// startPoll polls a node, unless its last poll is still open. p.mu is held.
func (p *Poller) startPoll(s *nodeState) bool {
	id := s.member.Node
	if id == p.self || s.polling {
		return false
	}
	s.polled, s.polling = time.Now(), p.Tasks.Go(func() { p.pollOne(id) })
	return s.polling
}

// leaderless returns the nodes that may know the leader of a group without one.
func (p *Poller) leaderless() map[string]bool {
	t := p.Table()
	nodes := map[string]bool{}
	unled := func(gid shard.GID) bool {
		_, member := t.Config.Groups[gid]
		return member && t.Leaders[gid] == ""
	}
	for id, n := range t.Nodes {
		// Until a cluster forms, every automatic node may offer to be of the ctrler.
		ctrler := n.Ctrler && (n.Formed || len(t.Nodes) <= maxMesh)
		if ctrler && t.Leaders[0] == "" || slices.ContainsFunc(n.Groups, unled) {
			nodes[id] = true
		}
	}
	return nodes
}
