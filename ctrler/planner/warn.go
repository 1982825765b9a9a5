package planner

import (
	"fmt"
	"slices"

	"shardkv/internal/diskspace"
)

// warn says what keeps hosts from holding their share.
func (c *cluster) warn() {
	say := func(format string, args ...any) { c.warnings = append(c.warnings, fmt.Sprintf(format, args...)) }
	hosts, voters := c.autoHosts(), c.in.Replicas
	idle := filter(hosts, func(h *host) bool { return h.live && !h.broken && h.replicas == 0 })
	switch {
	case len(hosts) < voters && (len(idle) > 0 || !slices.ContainsFunc(c.groups, (*group).stays)):
		say("a group of its own needs %s, and the cluster has %d: add hosts with roles.auto", count(voters, "automatic host"), len(hosts))
	case len(idle) > 0 && c.atLimit():
		say("%s, so no group is left for %s: a spare host takes over when another fails", c.limitSetting(), names(idle))
	case len(idle) > 0:
		say("no group is left for %s: the number of shards, a small zone, roles.max_replicas or disk space limits the groups", names(idle))
	}
	if len(hosts) >= voters {
		most := max(c.groupsForSetting(hosts), len(c.freeGroups()), 1)
		switch {
		case c.exceedsLimit(c.in.MinGroups):
			say("cluster.min_groups is %d on one node, but %s on another, which wins: make the files agree", c.in.MinGroups, c.limitSetting())
		case most < c.in.MinGroups:
			say("cluster.min_groups is %d, but the number of shards or roles.max_replicas allows only %s", c.in.MinGroups, count(most, "group"))
		}
		limit := lowestLimits(hosts, voters)
		spread := shares(hosts, voters, limit, whole)
		anywhere := shares(hosts, voters, limits{zone: voters, machine: limit.machine}, whole)
		for _, zone := range byDomain(hosts, (*host).zone) {
			if h := zone[0]; h.Zone != "" && spread[h] > 1.25*anywhere[h] {
				say("zone %s limits the capacity: to spread the voters, %s holds %.1f times its share; add hosts to that zone",
					h.Zone, h.Name, spread[h]/anywhere[h])
			}
		}
	}
	if bySize := c.groupsForSize(hosts); c.exceedsLimit(bySize.groups) {
		say("%s, but the data needs %s, since %s: raise it or make room", c.limitSetting(), count(bySize.groups, "group"), bySize.reason)
	}
	c.warnUnsplittable()
	c.warnSpanning()
	for _, h := range c.hosts {
		if h.broken && h.Auto {
			say("a replica did not open on %s, so it gets none for %s: see its log, then restart it", h.Name, duration(c.in.Timing.Rest))
		}
		if h.stalled && h.Auto {
			say("a copy to %s made no progress, so other hosts are preferred for %s: see its log", h.Name, duration(c.in.Timing.Uneven))
		}
		switch {
		case !h.live || !h.Auto:
		case h.Short:
			say("the disk of %s is nearly full, so it takes no replicas or shards: make room or add a host", h.Name)
		case h.low():
			say("%s, and writes are refused below %s: make room or add a host", h.lacksRoom(), size(h.minFree()))
		}
		for _, gid := range filter(h.Roles, c.in.Layout.IsRetired) {
			say("%s has the role of group %d, which is retired: choose another number in roles.groups", h.Name, gid)
		}
	}
}

// warnUnsplittable says what helps the only group if it is on several short disks. Any new group
// would include one of them, and so take no shards.
func (c *cluster) warnUnsplittable() {
	owners := filter(c.freeGroups(), func(g *group) bool { return g.shards > 0 })
	if len(owners) != 1 || c.atLimit() {
		return
	}
	g := owners[0]
	short := filter(g.target, func(h *host) bool { return h.live && h.Short })
	others := filter(c.autoHosts(), func(h *host) bool { return h.live && !h.Short })
	if len(short) < 2 || len(others) >= g.Voters {
		return
	}
	var largest int64
	for _, l := range c.in.Shards {
		largest = max(largest, l.Bytes)
	}
	peak := int64(c.diskRatio()*float64(largest)) + min(largest, logBytes) + unflushedBytes
	var toSplit, toCopy int64
	setting := ""
	for _, h := range short {
		toSplit = max(toSplit, spaceForMove(h, g, peak))
		toCopy = max(toCopy, c.spaceForCopy(h, g.diskBytes()))
		if h.MinFree > diskspace.Reserve {
			setting = " (less with a lower storage.min_free)"
		}
	}
	c.warnings = append(c.warnings, fmt.Sprintf(
		"%s cannot be split on nearly full disks, so one further host is not enough: make room until each of %s has %s free%s, or add %s with %s free each",
		g.name(), names(short), size(toSplit), setting, count(len(short), "host"), size(toCopy)))
}
