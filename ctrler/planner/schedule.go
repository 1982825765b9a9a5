package planner

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
)

const paused = "rebalancing is paused"

// scheduler starts the changes that can start now.
type scheduler struct {
	*cluster
	decision  layout.Decision
	steps     []Step
	stuck     int
	next      map[*group][]*host // the hosts that this decision logs
	taken     map[*group]bool    // an earlier change of the group starts or waits
	receiving map[*host]*group
}

func (c *cluster) schedule() Plan {
	s := scheduler{
		cluster: c, decision: layout.Decision{Layout: c.in.Layout.Next(), Config: c.in.Config.Num},
		next: map[*group][]*host{}, taken: map[*group]bool{}, receiving: map[*host]*group{},
	}
	moves := c.planShards()
	s.decision.Layout.Together = c.sets
	for _, g := range c.groups {
		s.next[g] = g.hosts
		s.underWay(g)
	}
	later := slices.IndexFunc(c.changes, func(ch change) bool { return ch.urgency == evenOut })
	if later < 0 {
		later = len(c.changes)
	}
	for _, ch := range c.changes[:later] {
		s.start(ch, "")
	}
	filling := s.moveShards(moves)
	for _, ch := range c.changes[later:] {
		s.start(ch, filling)
	}
	s.record()
	s.removeDrained()
	plan := Plan{Steps: s.steps, Stuck: s.stuck, Warnings: c.warnings, Memory: c.memory}
	same := s.decision.Layout
	same.Num--
	if d := s.decision; !c.in.Layout.Paused && (len(d.Moves)+len(d.Leave) > 0 || !bytes.Equal(same.Append(nil), c.in.Layout.Append(nil))) {
		plan.Decision = &d
	}
	return plan
}

// underWay lists what is logged of a group and has not happened yet.
func (s *scheduler) underWay(g *group) {
	add := func(ch change) {
		step := ch.step()
		step.Waiting = s.holdup(ch)
		if step.Waiting != "" {
			s.stuck++
		}
		s.steps = append(s.steps, step)
	}
	switch {
	case !g.planned:
		return
	case slices.Contains(s.in.Layout.Leaving, g.GID):
		add(change{kind: RetireGroup, group: g, reason: fmt.Sprintf("it is leaving, and owns %s", count(g.shards, "shard"))})
	case s.coming(g) || !g.formed:
		add(change{kind: CreateGroup, group: g, reason: "it is forming"})
	}
	if !g.Led {
		return
	}
	to, from := g.arriving(), s.departing(g)
	for i := range max(len(to), len(from)) {
		ch := change{kind: MoveReplica, group: g, reason: "it wants " + count(len(g.hosts), "voter")}
		if i < len(from) {
			ch.from, ch.reason = from[i], s.whyOff(g, from[i])
		}
		if i < len(to) {
			if ch.to = to[i]; ch.to.live && g.GID != 0 {
				s.receiving[ch.to] = g
			}
		}
		add(ch)
	}
}

// holdup says why a logged change makes no progress; "" if it does.
func (s *scheduler) holdup(ch change) string {
	switch g := ch.group; {
	case g.formed && !g.Led:
		return g.name() + " has no leader"
	case ch.to != nil:
		return s.stall(g, ch.to)
	case ch.kind == CreateGroup:
		return cmp.Or(apply(g.hosts, func(h *host) string { return s.stall(g, h) })...)
	case ch.kind == RetireGroup && g.shards > 0 && s.noRoom.host != nil:
		return s.noRoom.String()
	}
	return ""
}

// whyOff says why a logged change takes a replica off a host, as far as that still shows.
func (s *scheduler) whyOff(g *group, h *host) string {
	if h.draining {
		return h.Name + " is draining"
	}
	return cmp.Or(s.lost(g, h), h.diskTrouble(), "it evens out hosts and zones")
}

// start puts a change into the decision, unless it has to wait.
func (s *scheduler) start(ch change, filling string) {
	g, step := ch.group, ch.step()
	if ch.kind == MoveReplica && !s.managed(g, g.target) && !g.planned {
		return // Its leader does this by the files.
	}
	step.Waiting = cmp.Or(ch.blocked, s.obstacle(ch), filling)
	if ch.blocked != "" || g.formed && !g.Led && step.Waiting != "" {
		s.stuck++
	}
	s.steps = append(s.steps, step)
	if ch.blocked == "" && (step.Waiting != "" || g.formed && ch.urgency != repair) {
		s.taken[g] = true
	}
	switch {
	case step.Waiting != "":
	case ch.kind == RetireGroup:
		s.decision.Layout.Leaving = append(s.decision.Layout.Leaving, g.GID)
	case ch.kind == CreateGroup:
		g.known, s.next[g] = true, g.target
	default:
		s.next[g] = exchange(s.next[g], ch.from, ch.to)
		if ch.to != nil && g.formed && g.GID != 0 && !g.has(ch.to, running) {
			s.receiving[ch.to] = g
		}
	}
}

// obstacle says what a change waits for; "" if nothing.
func (s *scheduler) obstacle(ch change) string {
	g := ch.group
	switch {
	case s.in.Layout.Paused:
		return paused
	case ch.kind == RetireGroup:
		return ""
	case ch.urgency >= settled && s.unstable() != "":
		return s.unstable()
	case ch.kind == CreateGroup:
		return cmp.Or(apply(g.target, func(h *host) string { return cmp.Or(s.stopping(h), s.full(h, g)) })...)
	case g.formed && !g.Led:
		return g.name() + " has no leader"
	case s.taken[g] || g.formed && ch.urgency != repair && !slices.Equal(s.next[g], g.hosts):
		return g.name() + " has another change first"
	case g.formed && ch.urgency != repair && s.unready(g) != "":
		return s.unready(g)
	case s.stopping(ch.to) != "" && (ch.from == nil || g.has(ch.from, liveVoter)):
		return s.stopping(ch.to)
	case ch.to == nil || g.GID == 0:
		return ""
	case g.formed && s.receiving[ch.to] != nil && !g.has(ch.to, running):
		return ch.to.Name + " is receiving " + s.receiving[ch.to].name()
	}
	return s.full(ch.to, g)
}

// stopping says that a host holds a permit to stop, which was granted for the groups that it had then.
func (s *scheduler) stopping(h *host) string {
	if h == nil || !slices.Contains(s.in.Stopping, h.Name) {
		return ""
	}
	return h.Name + " holds a permit to stop"
}

// full says why a host cannot open a further replica yet. Those that it has to give
// up take their memory until they are deleted.
func (s *scheduler) full(h *host, g *group) string {
	held := map[shard.GID]bool{g.GID: true}
	for _, gid := range h.Holds {
		held[gid] = true
	}
	for other, hosts := range s.next {
		if slices.Contains(hosts, h) {
			held[other.GID] = true
		}
	}
	if delete(held, 0); h.Auto && len(held) > h.MaxReplicas && !slices.Contains(h.Holds, g.GID) {
		return h.Name + " is at its roles.max_replicas"
	}
	return ""
}

// record completes the next layout.
func (s *scheduler) record() {
	old, l := s.in.Layout, &s.decision.Layout
	l.Groups, l.Hosts = map[shard.GID][]string{}, s.describe()
	for _, g := range s.groups {
		if hosts := s.next[g]; len(hosts) > 0 && s.managed(g, hosts) {
			l.Groups[g.GID] = hostNames(hosts)
		}
	}
	slices.Sort(l.Leaving)
	l.Lost = hostNames(filter(s.hosts, func(h *host) bool { return h.gone && !h.removed && s.uses(h) }))
	sameHost := func(a, b layout.Host) bool {
		return a.Weight == b.Weight && a.Zone == b.Zone && a.Machine == b.Machine && a.Auto == b.Auto
	}
	if !s.in.Ring && !(maps.EqualFunc(old.Groups, l.Groups, slices.Equal) && maps.EqualFunc(old.Hosts, l.Hosts, sameHost)) {
		l.Filling = true
	}
}

// removeDrained ends the drain of each host that has nothing left.
func (s *scheduler) removeDrained() {
	l := &s.decision.Layout
	l.Draining = nil
	for _, h := range filter(s.hosts, func(h *host) bool { return h.draining }) {
		step := Step{Kind: RemoveHost, From: h.Name, Action: "remove " + h.Name + " from the cluster", Reason: "it is being drained"}
		switch {
		case h.live && !h.Auto:
			continue // Its file has been given explicit roles, which win.
		case s.in.Layout.Paused:
			step.Waiting = paused
		case s.uses(h) || len(h.Holds) > 0:
			step.Waiting = "it still has replicas"
		case !h.live && slices.ContainsFunc(s.groups, func(g *group) bool { return g.formed && !g.Led && !g.dormant() }):
			step.Waiting = "a group without a leader may still count on it"
		}
		if s.steps = append(s.steps, step); step.Waiting != "" {
			l.Draining = append(l.Draining, h.Name)
		} else if delete(l.Hosts, h.Name); h.ID != "" {
			s.decision.Remove = append(s.decision.Remove, h.ID)
		}
	}
}

func apply[T, U any](list []T, f func(T) U) (results []U) {
	for _, v := range list {
		results = append(results, f(v))
	}
	return results
}
