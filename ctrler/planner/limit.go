package planner

import (
	"fmt"
	"slices"
)

// exceedsLimit says whether cluster.max_groups forbids the planner so many groups of its own.
func (c *cluster) exceedsLimit(groups int) bool {
	return c.in.MaxGroups > 0 && groups > c.in.MaxGroups
}

// atLimit says whether cluster.max_groups forbids a further group.
func (c *cluster) atLimit() bool {
	own := filter(c.groups, func(g *group) bool { return g.stays() && c.free(g) || c.coming(g) })
	return c.exceedsLimit(len(own) + 1)
}

func (c *cluster) limitSetting() string {
	return fmt.Sprintf("cluster.max_groups is %d", c.in.MaxGroups)
}

// retireBeyondLimit merges groups down to cluster.max_groups. A group cannot stop leaving,
// so none begins unless the hosts that remain are known to have room.
func (c *cluster) retireBeyondLimit() {
	groups := c.freeGroups()
	if !c.exceedsLimit(len(groups)) || !c.measured() {
		return
	}
	leaving := surplus(groups, c.in.MaxGroups)
	if lack := c.lackForMerge(leaving); lack.host != nil {
		c.warnings = append(c.warnings, fmt.Sprintf("%s, but the groups are not merged, since %s would need %s of free disk: raise it or make room",
			c.limitSetting(), lack.host.Name, size(lack.need)))
		return
	}
	for _, g := range leaving {
		c.retire(g, c.limitSetting())
	}
}

// lackForMerge returns a host whose disk would run low if these groups gave their shards to the others.
func (c *cluster) lackForMerge(leaving []*group) shortfall {
	staying := filter(c.groups, func(g *group) bool { return g.stays() && !slices.Contains(leaving, g) })
	merged := c.totalBytes() / int64(len(staying))
	for _, h := range c.hosts {
		var growth int64
		for _, g := range c.groups {
			if !h.live || !slices.Contains(g.hosts, h) {
				continue
			}
			growth -= g.bytes
			if slices.Contains(staying, g) {
				growth += merged
			}
		}
		growth = int64(c.diskRatio() * float64(growth))
		if growth > 0 && h.headroom(growth) < lowHeadroom {
			return shortfall{h, growth + int64(lowHeadroom*float64(h.minFree()))}
		}
	}
	return shortfall{}
}
