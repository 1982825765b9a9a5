package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// pick returns the best host for a group's replica in the place of another, or nil.
func (c *cluster) pick(g *group, from *host) *host {
	hosts := filter(c.hosts, func(h *host) bool { return c.accepts(h, g) })
	if len(hosts) == 0 {
		return nil
	}
	limit := c.limits(g)
	roomy := func(h *host) bool { return h.headroom(h.added(g)) >= lowHeadroom }
	return slices.MinFunc(hosts, func(a, b *host) int {
		return cmp.Or(
			first(!a.Auto, !b.Auto),
			first(!a.Short, !b.Short),
			first(!a.full(), !b.full()),
			first(!a.stalled, !b.stalled),
			first(g.GID == 0 || roomy(a), g.GID == 0 || roomy(b)),
			limit.crowding(g, a, from).compare(limit.crowding(g, b, from)),
			first(g.GID == 0 && a.Seed, g.GID == 0 && b.Seed),
			first(g.has(a, running), g.has(b, running)),
			first(c.suits(a, g), c.suits(b, g)),
			compare(a.price(a.replicas+1), b.price(b.replicas+1)),
			compare(b.share, a.share),
			cmp.Compare(c.overlap(g, a, from), c.overlap(g, b, from)))
	})
}

// worst returns the host among some of a group's that it can best do without.
func (c *cluster) worst(g *group, hosts []*host) *host {
	return slices.MinFunc(hosts, func(a, b *host) int {
		return cmp.Or(
			first(!a.live, !b.live),
			first(a.draining, b.draining),
			first(a.Auto, b.Auto),
			first(!g.has(a, liveVoter), !g.has(b, liveVoter)),
			first(a.low(), b.low()),
			cmp.Compare(g.within((*host).zone, b, nil), g.within((*host).zone, a, nil)),
			cmp.Compare(g.within((*host).machine, b, nil), g.within((*host).machine, a, nil)),
			first(g.GID == 0 && !a.Seed, g.GID == 0 && !b.Seed),
			compare(b.price(b.replicas), a.price(a.replicas)),
			cmp.Compare(b.Name, a.Name))
	})
}

// price is what a host's nth replica adds to the imbalance, as in Sainte-Laguë's
// apportionment. The first is free, so that no host stays empty.
func (h *host) price(n int) float64 {
	if n <= 1 {
		return 0
	}
	return (float64(n) - 0.5) / max(h.share, 1e-9)
}

func (c *cluster) accepts(h *host, g *group) bool {
	return h.live && h.present() && (h.Auto || h.pinnedTo(g)) && !slices.Contains(g.target, h) && c.objection(h, g) == noObjection
}

// suits says whether a host that accepts a replica should get it even though it need not move.
func (c *cluster) suits(h *host, g *group) bool {
	return !h.stalled && c.canSpare(h, h.added(g))
}

// objection is why a host that answers cannot take a replica.
type objection uint8

const (
	noObjection objection = iota
	brokenReplica
	tooManyReplicas
	tooLittleDisk
)

func (c *cluster) objection(h *host, g *group) objection {
	switch {
	case h.broken:
		return brokenReplica
	case !h.Auto || g.GID == 0:
		return noObjection
	case h.replicas >= h.MaxReplicas:
		return tooManyReplicas
	case !g.has(h, voter) && !c.hasRoom(h, g):
		return tooLittleDisk
	}
	return noObjection
}

// noHost says why pick has found no host.
func (c *cluster) noHost(g *group) string {
	for _, h := range c.autoHosts() {
		if slices.Contains(g.target, h) || !h.live {
			continue
		}
		switch c.objection(h, g) {
		case brokenReplica:
			return "no host can take it: a replica on " + h.Name + " does not open; see its log"
		case tooManyReplicas:
			return fmt.Sprintf("no host can take it: %s is at its roles.max_replicas of %d; raise that or add a host", h.Name, h.MaxReplicas)
		case tooLittleDisk:
			return fmt.Sprintf("no host can take it: %s needs %s of free disk; make room or add a host", h.Name, size(h.incoming+c.spaceForCopy(h, g.diskBytes())))
		}
	}
	return fmt.Sprintf("it wants %s, and no spare automatic host is up; add a host", count(g.Voters, "voter"))
}

// overlap counts how often h already shares a group with g's hosts. Hosts with
// different partners share the work of a repair, and can be evened out one by one.
func (c *cluster) overlap(g *group, h, without *host) (n int) {
	for _, other := range c.groups {
		if other.counts() > 0 && slices.Contains(other.target, h) {
			for _, partner := range g.target {
				if partner != without && slices.Contains(other.target, partner) {
					n++
				}
			}
		}
	}
	return n
}

// first orders true before false.
func first(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// compare calls numbers equal that differ only by rounding, so that names break the tie.
func compare(a, b float64) int {
	if math.Abs(a-b) <= 1e-9*max(math.Abs(a), math.Abs(b)) {
		return 0
	}
	return cmp.Compare(a, b)
}
