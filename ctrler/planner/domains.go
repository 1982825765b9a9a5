package planner

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// A domain names the hosts that may fail together with one: its zone, or its machine within the zone.
type domain func(*host) string

// zone returns the host's zone. A machine without one is a zone of its own.
func (h *host) zone() string {
	if h.Zone == "" {
		return "\x00" + h.machine()
	}
	return h.Zone
}

// machine returns the host's machine. A host without one is a machine of its own.
func (h *host) machine() string {
	if h.Machine == "" {
		return "\x00" + h.Name
	}
	return h.Machine
}

func byDomain(hosts []*host, of domain) (domains [][]*host) {
	all := map[string][]*host{}
	for _, h := range hosts {
		all[of(h)] = append(all[of(h)], h)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		domains = append(domains, all[name])
	}
	return domains
}

// limits are the most voters of a group that one zone and one machine may hold.
type limits struct{ zone, machine int }

// lowestLimits returns the lowest limits with which these hosts can fill a group. Zones come first.
func lowestLimits(hosts []*host, voters int) limits {
	l := limits{zone: 1, machine: voters}
	one := func(*host) int { return 1 }
	for l.zone < voters && !l.allow(hosts, 1, voters, one) {
		l.zone++
	}
	l.machine = 1
	for l.machine < voters && !l.allow(hosts, 1, voters, one) {
		l.machine++
	}
	return l
}

// allow says whether hosts can hold so many groups, if each has room for some replicas.
func (l limits) allow(hosts []*host, groups, voters int, room func(*host) int) bool {
	inZone := map[string]int{}
	onMachine := map[string]int{}
	missing := groups * voters
	for _, h := range hosts {
		if missing <= 0 {
			break
		}
		n := min(room(h), l.zone*groups-inZone[h.zone()], l.machine*groups-onMachine[h.machine()])
		inZone[h.zone()] += n
		onMachine[h.machine()] += n
		missing -= n
	}
	return missing <= 0
}

// limits returns the lowest limits for a group.
func (c *cluster) limits(g *group) limits {
	return lowestLimits(filter(c.hosts, func(h *host) bool { return h.present() && (h.Auto || h.pinnedTo(g)) }), g.Voters)
}

// within counts a group's hosts in the domain of h, without one that goes.
func (g *group) within(of domain, h, without *host) (n int) {
	name := of(h)
	for _, other := range g.target {
		if other != without && of(other) == name {
			n++
		}
	}
	return n
}

// crowding says by how many voters a zone and a machine exceed their limits.
type crowding struct{ zone, machine int }

// crowding returns that of h, if it held a group's replica in the place of from. The two may be the same.
func (l limits) crowding(g *group, h, from *host) crowding {
	return crowding{
		zone:    max(0, g.within((*host).zone, h, from)+1-l.zone),
		machine: max(0, g.within((*host).machine, h, from)+1-l.machine),
	}
}

func (a crowding) compare(b crowding) int {
	return cmp.Or(cmp.Compare(a.zone, b.zone), cmp.Compare(a.machine, b.machine))
}

// keepsSpread says whether a replica can move without crowding a zone or a machine that it enters.
func (l limits) keepsSpread(g *group, from, to *host) bool {
	excess := l.crowding(g, to, from)
	return (excess.zone == 0 || to.zone() == from.zone()) && (excess.machine == 0 || to.machine() == from.machine())
}

// whyCrowded says why a replica should leave h.
func (l limits) whyCrowded(g *group, h *host) string {
	if h.Zone != "" && l.crowding(g, h, h).zone > 0 {
		return fmt.Sprintf("zone %s has %d of its %d voters", h.Zone, g.within((*host).zone, h, nil), len(g.target))
	}
	return fmt.Sprintf("machine %s has %d of its %d voters", h.Machine, g.within((*host).machine, h, nil), len(g.target))
}
