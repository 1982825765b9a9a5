package api

import (
	"fmt"
	"maps"
	"slices"

	"shardkv/internal/adminapi"
)

// fragileZones names the zones without which a Raft group has no majority.
func (s *Status) fragileZones() []string {
	var groups alike[string] // by zone
	s.eachRaft(func(gid uint32, _ int, servers []Server) {
		if s.Drained(gid) {
			return
		}
		votes := map[string]int{}
		for _, r := range servers {
			if m := s.member(r.Node); r.Voter && m != nil && m.Zone != "" {
				votes[m.Zone]++
			}
		}
		_, all := CountVoters(servers)
		for _, zone := range slices.Sorted(maps.Keys(votes)) {
			if all-votes[zone] <= all/2 {
				groups.add(zone, GroupName(gid))
			}
		}
	})
	var out []string
	for _, zone := range groups.order {
		out = append(out, fmt.Sprintf("the loss of zone %s would stop %s: %s", zone, named(groups.names[zone]), s.spreadVoters()))
	}
	return out
}

// spreadVoters says how a group comes to survive the loss of any zone.
func (s *Status) spreadVoters() string {
	const enough = 3
	zones := map[[2]string]bool{}
	for _, m := range s.Members {
		if m.Alive && m.Zone == "" {
			zones[[2]string{"", m.Node}] = true // It shares a zone with nobody.
		} else if m.Alive {
			zones[[2]string{m.Zone}] = true
		}
	}
	switch {
	case len(zones) < enough:
		return fmt.Sprintf("the hosts that are up span %s; run hosts in %d", plural(len(zones), "zone", "zones"), enough)
	case s.RebalancePaused && s.automatic():
		return "the planner spreads the voters once it is resumed"
	case slices.ContainsFunc(s.Plan, func(step adminapi.Step) bool { return step.Kind == "replica" }):
		return "the planner is moving replicas; look again when the plan is empty"
	case s.automatic():
		return "give the other zones automatic hosts with room, or move a replica that explicit roles pin"
	}
	return "move a replica to a host in another zone"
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

// replaced names the automatic nodes that are down and that no group counts any more.
func (s *Status) replaced() (out []string) {
	for _, m := range s.Members {
		if m.Auto && !m.Alive && !m.Deaf && !m.Draining && !m.Ctrler && len(m.Groups) == 0 {
			out = append(out, fmt.Sprintf("%s is down, and no group counts on it: start it%s", m.Node, s.ifGone(m.Node)))
		}
	}
	return out
}
