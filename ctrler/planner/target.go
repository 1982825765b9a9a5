package planner

import (
	"cmp"
	"fmt"
	"slices"
)

// urgency says what a change has to wait for.
type urgency uint8

const (
	repair  urgency = iota // only for a leader
	prompt                 // also for the group's other changes and voters
	settled                // also for the hosts to stay the same
	evenOut                // also for new groups to fill, so that less is copied
)

// change is one difference between the layout and the target.
type change struct {
	kind     Kind
	urgency  urgency
	group    *group
	from, to *host
	reason   string
	blocked  string // why there is no host for it
}

// aim works out the layout to come to rest in, by priority.
func (c *cluster) aim() {
	c.retireSurplus()
	c.retireBeyondLimit()
	c.apportion()
	groups := filter(c.groups, func(g *group) bool { return g.known })
	for _, pass := range []func(*group){c.replace, c.resize, c.drain, c.relieve, c.spread} {
		for _, g := range groups {
			pass(g)
		}
	}
	c.create()
	c.even()
	c.warn()
}

// apportion gives each automatic host its share, and counts what it has.
func (c *cluster) apportion() {
	hosts, groups := c.autoHosts(), max(1, len(filter(c.groups, (*group).stays)), c.wantedGroups(c.autoHosts()).groups)+c.extra
	most := func(h *host) float64 { return min(1, float64(h.MaxReplicas)/float64(groups)) }
	for h, share := range shares(hosts, c.in.Replicas, lowestLimits(hosts, c.in.Replicas), most) {
		h.share = share
	}
	for _, g := range c.groups {
		for _, h := range g.target {
			h.replicas += g.counts()
		}
	}
}

// counts is what a replica of the group adds to its host's number.
func (g *group) counts() int {
	if g.GID == 0 || g.leaving {
		return 0
	}
	return 1
}

// move changes the target; from or to may be nil.
func (c *cluster) move(g *group, from, to *host, u urgency, reason string) {
	g.reseat(from, to)
	c.changes = append(c.changes, change{kind: MoveReplica, urgency: u, group: g, from: from, to: to, reason: reason})
}

func (g *group) reseat(from, to *host) {
	g.target = exchange(g.target, from, to)
	if from != nil {
		from.replicas -= g.counts()
	}
	if to != nil {
		to.replicas += g.counts()
		to.incoming = to.added(g)
	}
}

func exchange(hosts []*host, from, to *host) []*host {
	hosts = filter(hosts, func(h *host) bool { return h != from })
	if to != nil {
		hosts = append(hosts, to)
	}
	slices.SortFunc(hosts, func(a, b *host) int { return cmp.Compare(a.Name, b.Name) })
	return hosts
}

// relocate moves a replica to the best host, or notes that there is none.
func (c *cluster) relocate(g *group, from *host, u urgency, reason string) bool {
	to := c.pick(g, from)
	if to == nil {
		c.changes = append(c.changes, change{kind: MoveReplica, urgency: u, group: g, from: from, reason: reason, blocked: c.noHost(g)})
		return false
	}
	c.move(g, from, to, u, reason)
	return true
}

// replace moves the replicas that are lost, or cannot come to be.
func (c *cluster) replace(g *group) {
	if g.leaving && g.shards == 0 {
		return
	}
	for _, h := range g.hosts {
		switch reason := c.lost(g, h); {
		case reason == "":
			c.redirect(g, h)
		case h.removed && c.pick(g, h) == nil && len(g.target) > 1:
			c.move(g, h, nil, repair, reason)
		default:
			c.relocate(g, h, repair, reason)
		}
	}
}

// redirect sends a copy that makes no progress to another host, if there is a better one.
func (c *cluster) redirect(g *group, h *host) {
	if !h.Auto || !g.has(h, stalledCopy) {
		return
	}
	if to := c.pick(g, h); to != nil && !to.stalled && !to.Short {
		c.move(g, h, to, repair, c.stall(g, h))
	}
}

// lost says why a group cannot count on a host; "" if it can.
func (c *cluster) lost(g *group, h *host) string {
	switch {
	case h.removed:
		return h.Name + " was removed"
	case h.gone:
		return h.Name + " has been silent for over " + duration(c.in.Timing.ReplaceAfter)
	case !h.live && !g.formed && c.unstable() == "":
		return h.Name + " fell silent before the group formed"
	case !h.live:
		return ""
	case !h.Auto && !h.pinnedTo(g):
		return h.Name + " has given up the role"
	case c.failed(g, h):
		return "the replica on " + h.Name + " has been down for over " + duration(c.in.Timing.ReplaceAfter)
	case h.Auto && h.Short && g.Led && g.GID != 0 && !g.has(h, voter):
		return h.diskTrouble()
	}
	return ""
}

// resize brings a group to its number of voters, and seats pinned hosts before automatic ones.
func (c *cluster) resize(g *group) {
	if g.leaving {
		return
	}
	wants := fmt.Sprintf("it wants %s", count(g.Voters, "voter"))
	for len(g.target) > g.Voters && g.Voters > 0 && (g.Shrink || !g.planned && slices.ContainsFunc(g.target, isAuto)) {
		c.move(g, c.worst(g, g.target), nil, repair, wants)
	}
	u := repair
	if !g.formed {
		u = settled // Its other pinned hosts may be starting.
	}
	for len(g.target) < g.Voters && c.relocate(g, nil, u, wants) {
	}
	for _, h := range c.hosts {
		if auto := filter(g.target, isAuto); len(auto) > 0 && h.pinnedTo(g) && c.accepts(h, g) {
			c.move(g, c.worst(g, auto), h, settled, h.Name+" states the role")
		}
	}
}

// drain moves replicas off the hosts that are draining, or hold more than they may.
func (c *cluster) drain(g *group) {
	for _, h := range g.target {
		switch {
		case g.leaving || c.lost(g, h) != "":
		case h.draining && (!h.live || !g.has(h, voter)):
			c.relocate(g, h, repair, h.Name+" is draining")
		case h.draining:
			c.relocate(g, h, prompt, h.Name+" is draining")
		case h.Auto && g.GID != 0 && h.replicas > h.MaxReplicas && c.pick(g, h) != nil:
			c.relocate(g, h, settled, h.Name+" holds more than its roles.max_replicas")
		}
	}
}

// spread moves voters out of a zone or machine that has more than it needs to, and the ctrler's
// to seeds: a seed that holds the cluster's state keeps a second cluster from forming.
func (c *cluster) spread(g *group) {
	if g.leaving || slices.ContainsFunc(g.target, func(h *host) bool { return !h.live }) {
		return
	}
	limit := c.limits(g)
	for range g.target {
		crowded := filter(g.target, func(h *host) bool { return h.Auto && limit.crowding(g, h, h) != crowding{} })
		if len(crowded) == 0 {
			break
		}
		from := c.worst(g, crowded)
		if to := c.pick(g, from); to != nil && c.suits(to, g) && limit.crowding(g, to, from).compare(limit.crowding(g, from, from)) < 0 {
			c.move(g, from, to, settled, limit.whyCrowded(g, from))
		}
	}
	for _, from := range g.target {
		if g.GID != 0 || !from.Auto || from.Seed {
			continue
		}
		if to := c.pick(g, from); to != nil && to.Seed && c.suits(to, g) && limit.crowding(g, to, from) == (crowding{}) {
			c.move(g, from, to, settled, "gossip.join names "+to.Name)
		}
	}
}

// even moves replicas from hosts with more than their share to those with less.
// Each move lowers the sum of replicas²/share, so it comes to an end.
func (c *cluster) even() {
	hosts := filter(c.autoHosts(), func(h *host) bool { return h.live })
	for c.evenOnce(hosts) {
	}
}

func (c *cluster) evenOnce(hosts []*host) bool {
	givers, takers := slices.Clone(hosts), slices.Clone(hosts)
	slices.SortStableFunc(givers, func(a, b *host) int { return compare(b.price(b.replicas), a.price(a.replicas)) })
	slices.SortStableFunc(takers, func(a, b *host) int { return compare(a.price(a.replicas+1), b.price(b.replicas+1)) })
	for _, to := range takers {
		for _, from := range givers {
			if compare(to.price(to.replicas+1), from.price(from.replicas)) >= 0 {
				break
			}
			if g := c.movable(from, to); g != nil {
				if g.known {
					c.move(g, from, to, evenOut, to.Name+" holds less than its share")
				} else {
					g.reseat(from, to) // It is only about to be created.
				}
				return true
			}
		}
	}
	return false
}

// movable returns the group whose replica is best moved between two hosts, or nil.
func (c *cluster) movable(from, to *host) *group {
	groups := filter(c.groups, func(g *group) bool {
		return g.counts() > 0 && (g.known || !g.formed) && slices.Contains(g.target, from) && c.accepts(to, g) && c.suits(to, g) &&
			!slices.ContainsFunc(g.target, func(h *host) bool { return !h.live }) &&
			c.limits(g).keepsSpread(g, from, to)
	})
	if len(groups) == 0 {
		return nil
	}
	return slices.MinFunc(groups, func(a, b *group) int {
		return cmp.Or(first(!a.known, !b.known), first(slices.Equal(a.hosts, a.target), slices.Equal(b.hosts, b.target)),
			cmp.Compare(c.overlap(a, to, from), c.overlap(b, to, from)))
	})
}
