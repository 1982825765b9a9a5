package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
)

const (
	replicasPerHost = 3
	shardsPerGroup  = 4 // with fewer, one shard is too coarse a step to even out hosts

	// These are parts of the smallest free disk space. Both lie below a third, because
	// a group goes on growing while it is split.
	maxMeanGroup, maxGroup = 0.25, 0.3
)

// demand is a number of groups that the planner should run, and the reason.
type demand struct {
	groups int
	reason string
}

// wantedGroups returns how many groups of their own these automatic hosts should have.
func (c *cluster) wantedGroups(hosts []*host) demand {
	want := c.unlimitedGroups(hosts)
	if c.exceedsLimit(want.groups) {
		want.groups = c.in.MaxGroups
		want.reason += ", but " + c.limitSetting()
	}
	return want
}

// unlimitedGroups is wantedGroups without regard to cluster.max_groups.
func (c *cluster) unlimitedGroups(hosts []*host) demand {
	hosts = c.preferred(hosts, func(h *host) bool { return !h.live || !h.low() || c.holdsShards(h) })
	n := c.groupsForHosts(hosts)
	pinned, _ := c.pinnedGroups()
	// Each of these hosts stores everything, so more groups would only divide batches and add
	// two-phase commits.
	if len(hosts) == c.in.Replicas && pinned == 0 {
		n = min(n, 1)
	}
	want := demand{n, wanting(hosts, n)}
	if least := c.groupsForSetting(hosts); least > want.groups {
		want = demand{least, fmt.Sprintf("cluster.min_groups is %d", c.in.MinGroups)}
	}
	repairing := slices.ContainsFunc(c.hosts, func(h *host) bool { return !h.live && c.holdsShards(h) })
	if repairing || c.in.Layout.Filling || c.unsettled() != "" {
		return want // Moves take disk space for a while, which must not cause further groups.
	}
	if bySize := c.groupsForLastingSize(hosts); bySize.groups > want.groups {
		want = bySize
	}
	return want
}

// keptGroups returns the number down to which groups are retired. It does not go down to a
// single group on the fewest hosts, since merging copies most of the data.
func (c *cluster) keptGroups(hosts []*host) int {
	return max(c.groupsForHosts(hosts), c.groupsForSetting(hosts), c.groupsForSize(hosts).groups)
}

// groupsForHosts returns how many groups spread the data evenly over these hosts.
func (c *cluster) groupsForHosts(hosts []*host) int {
	n, voters := len(hosts), max(c.in.Replicas, 1)
	_, lent := c.pinnedGroups()
	shards := len(c.in.Config.Owners)
	allowed := max(shards/shardsPerGroup, min(shards, (n+voters-1)/voters))
	return c.possibleGroups(hosts, max(n, n*replicasPerHost/voters)-(lent+voters-1)/voters, allowed)
}

func (c *cluster) groupsForSetting(hosts []*host) int {
	if c.in.MinGroups <= 1 {
		return 0 // The default adds no group to a cluster whose pinned groups suffice.
	}
	return c.possibleGroups(hosts, c.in.MinGroups, len(c.in.Config.Owners))
}

// groupsForSize returns how many groups keep each one small enough to be copied to any host.
func (c *cluster) groupsForSize(hosts []*host) demand {
	fullest := c.fullest(hosts)
	if fullest == nil {
		return demand{}
	}
	passing := 2 * c.reclaiming()                                                 // A shard that has just moved is also at its donor and in a log.
	free := float64(max(fullest.Free+passing, fullest.minFree())) / c.diskRatio() // in bytes of shards
	groups := c.freeGroups()
	var total, largest float64
	for _, g := range groups {
		bytes := float64(c.divisibleBytes(g, int64(maxGroup*free)))
		total += bytes
		largest = max(largest, bytes)
	}
	n := int(math.Ceil(total / (maxMeanGroup * free)))
	if largest > maxGroup*free { // Weights or traffic have made the groups unequal.
		n = max(n, min(len(groups)+1, 2*n))
	}
	return demand{
		c.possibleGroups(hosts, n, len(c.in.Config.Owners)/shardsPerGroup),
		fmt.Sprintf("each group should stay below a third of the %s that are free on %s", size(fullest.Free), fullest.Name),
	}
}

// divisibleBytes returns a group's size without the shards above limit, which no split makes smaller.
func (c *cluster) divisibleBytes(g *group, limit int64) (total int64) {
	if g.bytes <= limit {
		return g.bytes
	}
	for id, gid := range c.in.Config.Owners {
		if bytes := c.load(id).Bytes; gid == g.GID && bytes <= limit {
			total += bytes
		}
	}
	return total
}

// fullest returns the live host with the least free space, or nil. A nearly full one takes
// no copies, so it only counts if the others are too few for a group.
func (c *cluster) fullest(hosts []*host) *host {
	hosts = filter(hosts, func(h *host) bool { return h.live })
	hosts = c.preferred(hosts, func(h *host) bool { return !h.low() })
	if len(hosts) == 0 {
		return nil
	}
	return slices.MinFunc(hosts, func(a, b *host) int { return cmp.Compare(a.Free, b.Free) })
}

// preferred returns the hosts that pass a test, or all if those are too few for a group.
func (c *cluster) preferred(hosts []*host, test func(*host) bool) []*host {
	if passed := filter(hosts, test); len(passed) >= c.in.Replicas {
		return passed
	}
	return hosts
}

func (c *cluster) holdsShards(h *host) bool {
	return slices.ContainsFunc(c.groups, func(g *group) bool { return g.shards > 0 && slices.Contains(g.hosts, h) })
}

// possibleGroups lowers a number of groups to what the hosts may hold, and to allowed
// together with the pinned ones.
func (c *cluster) possibleGroups(hosts []*host, want, allowed int) int {
	voters := c.in.Replicas
	if voters < 1 || len(hosts) < voters {
		return 0
	}
	pinned, _ := c.pinnedGroups()
	want = max(min(want, allowed-pinned), 0)
	return sort.Search(want, func(n int) bool { return n > 0 && !fits(hosts, n+1, voters) })
}

// pinnedGroups counts the groups that are not the planner's, and its hosts' replicas in them.
func (c *cluster) pinnedGroups() (groups, lent int) {
	for _, g := range c.groups {
		if g.stays() && !c.free(g) && (g.formed || g.known) {
			groups++
			lent += len(filter(g.hosts, isAuto))
		}
	}
	return groups, lent
}

func wanting(hosts []*host, groups int) string {
	return fmt.Sprintf("%s should run %s", count(len(hosts), "automatic host"), count(groups, "group"))
}
