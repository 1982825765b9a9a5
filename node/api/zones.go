package api

import (
	"fmt"
	"maps"
	"slices"

	"shardkv/internal/adminapi"
)

// failureDomain is a kind of set of hosts that may fail together.
type failureDomain struct {
	noun        string
	preposition string
	of          func(Member) string // "" if the host shares it with nobody
}

// fragileDomains names the zones and machines without which a Raft group has no majority.
func (s *Status) fragileDomains() []string {
	return slices.Concat(
		s.fragile(failureDomain{"zone", "in", func(m Member) string { return m.Zone }}),
		s.fragile(failureDomain{"machine", "on", func(m Member) string { return m.Machine }}))
}

func (s *Status) fragile(d failureDomain) []string {
	var groups alike[string] // by domain
	s.eachRaft(func(gid uint32, _ int, servers []Server) {
		if s.Drained(gid) {
			return
		}
		votes := map[string]int{}
		for _, r := range servers {
			if m := s.member(r.Node); r.Voter && m != nil && d.of(*m) != "" {
				votes[d.of(*m)]++
			}
		}
		_, all := CountVoters(servers)
		for _, name := range slices.Sorted(maps.Keys(votes)) {
			if all-votes[name] <= all/2 {
				groups.add(name, GroupName(gid))
			}
		}
	})
	var out []string
	for _, name := range groups.order {
		out = append(out, fmt.Sprintf("the loss of %s %s would stop %s: %s", d.noun, name, named(groups.names[name]), s.spreadVoters(d)))
	}
	return out
}

// spreadVoters says how a group comes to survive the loss of any domain of a kind.
func (s *Status) spreadVoters(d failureDomain) string {
	const enough = 3
	domains := map[[2]string]bool{}
	for _, m := range s.Members {
		if m.Alive && d.of(m) == "" {
			domains[[2]string{"", m.Node}] = true
		} else if m.Alive {
			domains[[2]string{d.of(m)}] = true
		}
	}
	switch {
	case len(domains) < enough:
		return fmt.Sprintf("the hosts that are up span %s; run hosts %s %d", plural(len(domains), d.noun, d.noun+"s"), d.preposition, enough)
	case s.RebalancePaused && s.automatic():
		return "the planner spreads the voters once it is resumed"
	case slices.ContainsFunc(s.Plan, func(step adminapi.Step) bool { return step.Kind == "replica" }):
		return "the planner is moving replicas; look again when the plan is empty"
	case s.automatic():
		return "give the other " + d.noun + "s automatic hosts with room, or move a replica that explicit roles pin"
	}
	return "move a replica to a host " + d.preposition + " another " + d.noun
}

// automatic says whether any node has automatic roles.
func (s *Status) automatic() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.Auto })
}

// planned says whether the planner chooses the hosts of a Raft group.
func (s *Status) planned(gid uint32) bool {
	return gid == 0 && s.Ctrler.Planned || slices.ContainsFunc(s.Groups, func(g Group) bool { return g.GID == gid && g.Planned })
}

func (s *Status) paused() []string {
	if !s.RebalancePaused {
		return nil
	}
	return []string{"rebalancing is paused, so no failed host is replaced and no new one is used: run `shardkv rebalance resume`"}
}

// silentGateways names the gateways that do not answer. No group misses them, but their clients do.
func (s *Status) silentGateways() (out []string) {
	for _, m := range s.Members {
		switch {
		case m.Alive || m.Auto || m.Ctrler || len(m.Groups) > 0:
		case m.Deaf:
			out = append(out, fmt.Sprintf("the gateway %s runs, but does not answer this node: %s", m.Node, reach))
		default:
			out = append(out, fmt.Sprintf("the gateway %s does not answer: start it%s", m.Node, s.ifGone(m.Node)))
		}
	}
	return out
}

// replaced names the automatic nodes that are down and that no group counts any more.
func (s *Status) replaced() (out []string) {
	for _, m := range s.Members {
		if m.Auto && !m.Alive && !m.Deaf && !m.Draining && !m.Ctrler && len(m.Groups) == 0 {
			out = append(out, fmt.Sprintf("%s is down, and no group counts on it: start it%s", m.Node, s.ifGone(m.Node)))
		}
	}
	return out
}
