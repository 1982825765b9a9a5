package planner

import (
	"cmp"
	"slices"

	"shardkv/ctrler/planner/affinity"
	"shardkv/internal/shard"
)

const (
	// A new link needs one commit a second, and one more for so many bytes of its smaller shard.
	bytesPerCommit = 64 << 20
	// A link within a set counts so many times its rate, so that a full set does not trade shards for noise.
	memberBonus = 4
	// New links fill only this part of a group's share of the bytes, so that a set has room to grow.
	fillLimit = 0.9
	// Among links that connect most shards, only those with so many times the median rate count.
	minContrast = 4
)

// partition divides the shards into sets. A shard that it lacks is in a set of its own.
type partition map[shard.ID][]shard.ID

func partitionOf(sets [][]shard.ID) partition {
	p := partition{}
	for _, set := range sets {
		p.put(set)
	}
	return p
}

func (p partition) put(set []shard.ID) {
	for _, id := range set {
		p[id] = set
	}
}

func (p partition) of(id shard.ID) []shard.ID {
	if set := p[id]; set != nil {
		return set
	}
	return []shard.ID{id}
}

func (p partition) same(a, b shard.ID) bool { return p.of(a)[0] == p.of(b)[0] }

// join merges the sets of two shards if the result fits, and says whether they are now in one.
func (p partition) join(a, b shard.ID, fits func([]shard.ID) bool) bool {
	if p.same(a, b) {
		return true
	}
	set := slices.Concat(p.of(a), p.of(b))
	if !fits(set) {
		return false
	}
	p.put(set)
	return true
}

// sorted returns the sets of several shards, as the layout lists them.
func (p partition) sorted() (sets [][]shard.ID) {
	for id, set := range p {
		if id == set[0] {
			sets = append(sets, slices.Sorted(slices.Values(set)))
		}
	}
	slices.SortFunc(sets, slices.Compare)
	return sets
}

// chooseSets returns the sets of shards that belong in one group each. It builds them anew from
// the strongest links, so the sets of an earlier load never take the room of the present one.
func (c *cluster) chooseSets() [][]shard.ID {
	c.memory.Linked = nil
	if !c.in.Colocate || c.in.Ring {
		return nil
	}
	if !c.measured() {
		return c.in.Layout.Together
	}
	old := partitionOf(c.in.Layout.Together)
	sets := partition{}
	mayStay := c.withinShare(1)
	mayGrow := c.withinShare(fillLimit)
	for _, l := range c.usefulLinks(old) {
		if old.same(l.A, l.B) {
			sets.join(l.A, l.B, mayStay)
		} else {
			sets.join(l.A, l.B, mayGrow)
		}
	}
	c.memory.Linked = map[shard.ID]int64{}
	for id := range sets {
		c.memory.Linked[id] = c.in.Now
	}
	for _, set := range c.in.Layout.Together {
		c.keepIdle(sets, set, mayStay)
	}
	return sets.sorted()
}

// withinShare returns the test that a set has no more shards than the mean group, and no more than
// a part of its bytes. Traffic is no limit, since one queue may be all the load that a cluster has.
func (c *cluster) withinShare(part float64) func([]shard.ID) bool {
	groups := max(1, len(filter(c.groups, func(g *group) bool { return g.stays() && g.joined || c.coming(g) })))
	shards := len(c.in.Shards)
	limit := part * float64(c.totalBytes()+int64(shards)*minBytes) / float64(groups)
	return func(set []shard.ID) bool { return len(set) <= shards/groups && float64(c.bytesOf(set)) <= limit }
}

func (c *cluster) bytesOf(shards []shard.ID) (bytes int64) {
	for _, id := range shards {
		bytes += c.load(int(id)).Bytes
	}
	return bytes
}

// usefulLinks returns the links within the old sets and those that are worth a move, the strongest first.
func (c *cluster) usefulLinks(old partition) (links []affinity.Link) {
	background := c.backgroundRate()
	for _, l := range c.in.Links {
		smaller := min(c.load(int(l.A)).Bytes, c.load(int(l.B)).Bytes)
		needed := max(1+float64(smaller)/bytesPerCommit, minContrast*background)
		if old.same(l.A, l.B) {
			l.Rate *= memberBonus
			links = append(links, l)
		} else if l.Steady() && l.Rate >= needed {
			links = append(links, l)
		}
	}
	return affinity.Strongest(links)
}

// backgroundRate returns the median rate of the links if they connect more than half of all shards,
// and else 0. Such a load is spread over the cluster, and no group could hold much of it.
func (c *cluster) backgroundRate() float64 {
	links := c.in.Links
	connected := partition{}
	for _, l := range links {
		if !connected.join(l.A, l.B, func(set []shard.ID) bool { return 2*len(set) <= len(c.in.Shards) }) {
			rates := apply(links, func(l affinity.Link) float64 { return l.Rate })
			slices.Sort(rates)
			return rates[len(rates)/2]
		}
	}
	return 0
}

// keepIdle lets the shards of an old set that have no link now stay with the others in their group,
// for Timing.Rest. A load may pause, and a new leader knows no links at first.
func (c *cluster) keepIdle(sets partition, old []shard.ID, fits func([]shard.ID) bool) {
	partners := map[shard.GID]shard.ID{}
	var idle []shard.ID
	for _, id := range old {
		if sets[id] == nil {
			idle = append(idle, id)
		} else {
			partners[c.in.Config.Owners[id]] = id
		}
	}
	for _, id := range idle {
		last := cmp.Or(c.in.Memory.Linked[id], c.in.Now)
		c.memory.Linked[id] = last
		if c.in.Now-last >= c.in.Timing.Rest {
			continue
		}
		gid := c.in.Config.Owners[id]
		partner, found := partners[gid]
		if !found || !sets.join(partner, id, fits) {
			partners[gid] = id
		}
	}
}
