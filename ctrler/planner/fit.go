package planner

import (
	"math"
	"slices"
)

// fit is the size that each group should have, as a part of all data, so that each
// host comes as near its share as whole replicas allow.
type fit struct {
	groups   []*group // those that stay
	sizes    []float64
	shares   []float64 // by host that holds data
	groupsOf [][]int   // likewise
}

// fit sizes the target's groups by iterative proportional fitting from equal sizes.
func (c *cluster) fit() fit {
	f := fit{groups: filter(c.groups, func(g *group) bool { return g.stays() && g.joined || c.coming(g) })}
	var hosts []*host
	for _, h := range c.hosts {
		var groups []int
		for i, g := range f.groups {
			if slices.Contains(g.target, h) {
				groups = append(groups, i)
			}
		}
		if len(groups) > 0 && h.present() {
			hosts, f.groupsOf = append(hosts, h), append(f.groupsOf, groups)
		}
	}
	share := shares(hosts, c.in.Replicas, lowestLimits(hosts, c.in.Replicas), whole)
	f.shares = apply(hosts, func(h *host) float64 { return share[h] })
	mean := 1 / float64(len(f.groups))
	f.sizes = slices.Repeat([]float64{mean}, len(f.groups))
	for round := 0; round < 100 && f.misfit() > 0.001; round++ {
		lack, n := make([]float64, len(f.sizes)), make([]float64, len(f.sizes))
		for k, groups := range f.groupsOf {
			ratio := f.shares[k] / sumOf(f.sizes, groups)
			for _, i := range groups {
				lack[i], n[i] = lack[i]+ratio-1, n[i]+1
			}
		}
		for i := range f.sizes {
			f.sizes[i] = min(max(f.sizes[i]*(1+lack[i]/max(n[i], 1)), mean/8), mean*4)
		}
		total := sum(f.sizes)
		for i := range f.sizes {
			f.sizes[i] /= total
		}
	}
	return f
}

// misfit returns how far the worst host stays from its share, as a fraction.
func (f fit) misfit() (worst float64) {
	for k, groups := range f.groupsOf {
		worst = max(worst, math.Abs(sumOf(f.sizes, groups)/f.shares[k]-1))
	}
	return worst
}

const (
	maxMisfit   = 0.08 // beyond it, further groups are tried
	minRefit    = 0.03 // by which they must lower it
	extraGroups = 3
)

// refine returns c, or the same cluster with further groups if only they can bring the
// hosts to their shares, as when two hosts of different weights hold the same groups.
func (c *cluster) refine() *cluster {
	var largest int64 // Further groups do not help a host that its disk keeps below its share.
	for _, g := range c.groups {
		largest = max(largest, g.diskBytes())
	}
	if c.in.Ring || slices.ContainsFunc(c.groups, func(g *group) bool { return g.leaving || g.stays() && !c.free(g) && (g.known || g.formed) }) ||
		slices.ContainsFunc(c.hosts, func(h *host) bool {
			return h.draining || h.broken || h.stalled || !h.live && c.uses(h) || h.live && h.Auto && !c.canSpare(h, largest)
		}) {
		return c
	}
	best, misfit := c, c.fit().misfit()
	staying := len(filter(c.groups, (*group).stays))
	for extra := 1; extra <= extraGroups && misfit > maxMisfit && !c.exceedsLimit(staying+extra); extra++ {
		other := newCluster(c.in)
		other.extra = extra
		other.aim()
		if m := other.fit().misfit(); m < misfit-minRefit {
			best, misfit = other, m
		}
	}
	return best
}
