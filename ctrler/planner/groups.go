package planner

import (
	"cmp"
	"slices"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
)

func (c *cluster) freeGroups() []*group {
	return filter(c.groups, func(g *group) bool { return g.stays() && c.free(g) })
}

// retireSurplus lets groups leave that the hosts no longer warrant. After a failure
// they stay while there is room, since the host is usually replaced.
func (c *cluster) retireSurplus() {
	for _, g := range c.groups {
		// Without a leader, only retiring the group lets a converted host delete its replica.
		stranded := g.dormant() && slices.ContainsFunc(c.hosts, func(h *host) bool { return h.Auto && slices.Contains(h.Holds, g.GID) }) &&
			!slices.ContainsFunc(c.hosts, func(h *host) bool { return h.live && h.pinnedTo(g) })
		if g.Left && !g.leaving && (c.free(g) || stranded) {
			c.retire(g, "it was told to leave")
		}
	}
	hosts, groups := c.autoHosts(), c.freeGroups()
	want := c.keptGroups(hosts)
	failure := slices.ContainsFunc(c.hosts, func(h *host) bool { return h.gone && c.uses(h) })
	tooMany := failure && len(groups) > 2*want
	draining := slices.ContainsFunc(c.hosts, func(h *host) bool { return h.draining && c.uses(h) })
	switch {
	case len(hosts) < c.in.Replicas && !draining:
		return
	case !draining && !tooMany && fits(hosts, len(groups), c.in.Replicas):
		return
	case want == 0 && !slices.ContainsFunc(c.groups, func(g *group) bool { return g.stays() && g.joined && !c.free(g) }):
		return // No other group could take the shards.
	case want == 0 && !draining:
		return
	}
	for _, g := range surplus(groups, want) {
		c.retire(g, wanting(hosts, want))
	}
}

// surplus returns the groups that should leave so that at most keep remain.
func surplus(groups []*group, keep int) []*group {
	doomed := func(g *group) int { return len(filter(g.hosts, func(h *host) bool { return !h.present() })) }
	slices.SortFunc(groups, func(a, b *group) int {
		return cmp.Or(first(!a.joined, !b.joined), first(a.Led, b.Led), cmp.Compare(doomed(b), doomed(a)), cmp.Compare(b.GID, a.GID))
	})
	return groups[:max(0, len(groups)-keep)]
}

func (c *cluster) retire(g *group, reason string) {
	g.leaving = true
	c.changes = append(c.changes, change{kind: RetireGroup, urgency: repair, group: g, reason: reason})
}

// create adds the groups that are missing.
func (c *cluster) create() {
	if slices.ContainsFunc(c.groups, func(g *group) bool { return !g.known && !g.Left }) {
		return // A group without a leader may be one of the planner's.
	}
	hosts := c.autoHosts()
	live := filter(hosts, func(h *host) bool { return h.live })
	wanted := c.wantedGroups(live)
	want := min(c.wantedGroups(hosts).groups, wanted.groups)
	have := len(c.freeGroups())
	if more := max(want, have) + c.extra; c.extra > 0 && more <= min(2*want, len(c.in.Config.Owners)/shardsPerGroup) && fits(hosts, more, c.in.Replicas) {
		want = more
		wanted.reason = wanting(live, want)
	}
	if c.exceedsLimit(want) {
		want = c.in.MaxGroups
	}
	for range want - have {
		g := &group{Group: Group{GID: c.unusedGID(), Voters: c.in.Replicas}}
		for range g.Voters {
			if to := c.pick(g, nil); to != nil {
				g.reseat(nil, to)
			}
		}
		if len(g.target) < g.Voters {
			c.warnings = append(c.warnings, "a further group is wanted, but "+c.noHost(g))
			for _, h := range g.target {
				g.reseat(h, nil)
			}
			return
		}
		c.groups = append(c.groups, g)
		c.changes = append(c.changes, change{kind: CreateGroup, urgency: settled, group: g, reason: wanted.reason})
	}
}

func (c *cluster) unusedGID() shard.GID {
	for gid := layout.FirstGID; ; gid++ {
		if !c.in.Layout.IsRetired(gid) && !slices.ContainsFunc(c.groups, func(g *group) bool { return g.GID == gid }) &&
			!slices.ContainsFunc(c.hosts, func(h *host) bool { return slices.Contains(h.Roles, gid) }) {
			return gid
		}
	}
}
