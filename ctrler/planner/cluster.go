package planner

import (
	"cmp"
	"maps"
	"slices"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// cluster is the input, joined with the layout and the memory, while one plan is made.
type cluster struct {
	in     Input
	memory Memory
	hosts  []*host // by name
	byName map[string]*host
	groups []*group // ascending, the ctrler first

	extra    int      // groups to create beyond those that the hosts want
	forecast bool     // all shard moves are planned at once, and none is made
	changes  []change // what turns the layout into the target, by priority
	warnings []string
	noRoom   shortfall    // what keeps a shard from moving
	sets     [][]shard.ID // the next Layout.Together
}

type host struct {
	Host
	live     bool
	gone     bool // removed, or silent for replace_after
	removed  bool
	draining bool
	broken   bool // it answers, but of late one of its replicas was down for replace_after
	stalled  bool // of late a copy to it made no progress

	share    float64 // the part of all data that it should hold
	replicas int     // in the target, of groups that stay
	incoming int64   // bytes that the target copies to it
}

type group struct {
	Group
	formed  bool
	joined  bool    // the newest config has it
	planned bool    // the layout has it
	known   bool    // hosts is the layout's, or follows from what a leader has said
	leaving bool    // in the target
	hosts   []*host // as logged; of a group that the layout lacks, its voters
	target  []*host
	bytes   int64
	shards  int
}

func newCluster(in Input) *cluster {
	in.Timing = in.Timing.withDefaults()
	c := &cluster{in: in, byName: map[string]*host{}}
	for name, h := range in.Layout.Hosts {
		c.byName[name] = &host{Host: Host{Name: name, Host: h}, removed: in.Removed[h.ID]}
	}
	// A copied disk may give two nodes one name; the order must not decide between them.
	for _, h := range slices.SortedFunc(slices.Values(in.Hosts), func(a, b Host) int { return cmp.Compare(a.ID, b.ID) }) {
		if in.Removed[h.ID] {
			continue
		}
		if old, ok := in.Layout.Hosts[h.Name]; ok && h.Weight == 0 {
			h.Host = old // It has not reported its settings yet.
		}
		if in.Version < version.Machines {
			h.Machine = "" // The layout cannot store it yet.
		}
		if h.Roles = slices.Sorted(slices.Values(h.Roles)); h.Auto {
			h.Roles = nil
		}
		c.byName[h.Name] = &host{Host: h, live: true}
	}
	c.gatherGroups()
	for _, name := range slices.Sorted(maps.Keys(c.byName)) {
		h := c.byName[name]
		h.draining = slices.Contains(in.Layout.Draining, name)
		c.hosts = append(c.hosts, h)
	}
	c.remember()
	return c
}

// host returns the host of a name. One that was never heard is pinned and silent.
func (c *cluster) host(name string) *host {
	if c.byName[name] == nil {
		c.byName[name] = &host{Host: Host{Name: name}}
	}
	return c.byName[name]
}

func (c *cluster) gatherGroups() {
	l, all := c.in.Layout, map[shard.GID]*group{}
	unformed := slices.Collect(maps.Keys(l.Groups))
	for _, h := range c.byName {
		if h.live {
			unformed = slices.Concat(unformed, h.Roles, h.Holds)
		}
	}
	for _, gid := range unformed {
		all[gid] = &group{Group: Group{GID: gid, Voters: c.in.Replicas}}
	}
	if g := all[0]; g != nil {
		g.formed = true // Whoever plans leads it.
	}
	for _, g := range c.in.Groups {
		all[g.GID] = &group{Group: g, formed: true}
	}
	for id, gid := range c.in.Config.Owners {
		if g := all[gid]; g != nil && gid != 0 {
			g.shards++
			g.bytes += c.load(id).Bytes
		}
	}
	for _, gid := range slices.Sorted(maps.Keys(all)) {
		if g := all[gid]; !l.IsRetired(gid) {
			_, g.joined = c.in.Config.Groups[gid]
			g.leaving = slices.Contains(l.Leaving, gid)
			c.seat(g)
			c.groups = append(c.groups, g)
		}
	}
}

// seat finds the hosts that a group has now.
func (c *cluster) seat(g *group) {
	names, planned := c.in.Layout.Groups[g.GID]
	g.planned, g.known = planned, planned || g.Led || !g.formed
	for _, m := range g.Members {
		if m.Host == "" {
			continue
		}
		if c.host(m.Host); m.Voter && !planned {
			names = append(names, m.Host)
		}
	}
	if !planned && !g.formed {
		for name, h := range c.byName {
			// A host may have been converted before its group formed. Only a leader can release it.
			if h.live && (h.pinnedTo(g) || slices.Contains(h.Holds, g.GID)) {
				names = append(names, name)
			}
		}
		slices.Sort(names)
		names = names[:min(len(names), g.Voters)]
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		g.hosts = append(g.hosts, c.host(name))
	}
	g.target = slices.Clone(g.hosts)
}

func (c *cluster) load(id int) Load {
	if id < len(c.in.Shards) {
		return c.in.Shards[id]
	}
	return Load{}
}

func (c *cluster) totalBytes() (total int64) {
	for _, g := range c.groups {
		total += g.bytes
	}
	return total
}

// automatic says whether there is anything to plan.
func (c *cluster) automatic() bool {
	return len(c.in.Layout.Groups) > 0 || slices.ContainsFunc(c.hosts, isAuto)
}

func isAuto(h *host) bool { return h.Auto }

// present says whether a host counts as a place for replicas, if perhaps not right now.
func (h *host) present() bool { return !h.gone && !h.draining }

func (h *host) weight() float64 {
	if h.Weight > 0 {
		return h.Weight
	}
	return 1
}

func (h *host) pinnedTo(g *group) bool { return !h.Auto && slices.Contains(h.Roles, g.GID) }

// autoHosts returns the automatic hosts that are present.
func (c *cluster) autoHosts() []*host {
	return filter(c.hosts, func(h *host) bool { return h.Auto && h.present() })
}

// stays says whether a group stores shards in the target.
func (g *group) stays() bool { return g.GID != 0 && !g.leaving && !g.Left }

// dormant says whether a group has left and stopped, as the registry keeps it for ever.
func (g *group) dormant() bool { return g.Left && !g.joined && !g.Led }

// coming says whether a group is about to join by the planner's doing.
func (c *cluster) coming(g *group) bool {
	return g.stays() && !g.joined && (c.free(g) || !g.known && !g.formed)
}

// free says whether a group is the planner's alone: no host is pinned to it.
func (c *cluster) free(g *group) bool {
	return g.GID != 0 && g.known && len(g.hosts) > 0 &&
		!slices.ContainsFunc(g.hosts, func(h *host) bool { return !h.Auto && h.present() && (!h.live || h.pinnedTo(g)) }) &&
		!slices.ContainsFunc(c.hosts, func(h *host) bool { return h.live && h.pinnedTo(g) }) &&
		(g.planned || slices.ContainsFunc(g.hosts, isAuto))
}

// managed says whether a group involves an automatic host, and so belongs in the
// layout. A leader without a layout would admit the replica that such a host still offers.
func (c *cluster) managed(g *group, hosts []*host) bool {
	return g.known && (slices.ContainsFunc(hosts, isAuto) || g.leaving || g.planned && g.formed && !g.Led ||
		slices.ContainsFunc(c.hosts, func(h *host) bool {
			return h.Auto && (g.has(h, anyMember) || slices.Contains(h.Holds, g.GID))
		}))
}

func anyMember(Member) bool   { return true }
func voter(m Member) bool     { return m.Voter }
func running(m Member) bool   { return m.Live }
func liveVoter(m Member) bool { return m.Voter && m.Live }

func (g *group) has(h *host, is func(Member) bool) bool {
	return slices.ContainsFunc(g.Members, func(m Member) bool { return m.Host == h.Name && is(m) })
}

// arriving returns the wanted hosts that do not vote yet, and departing the voters that are not wanted.
func (g *group) arriving() []*host {
	return filter(g.hosts, func(h *host) bool { return !g.has(h, voter) })
}

func (c *cluster) departing(g *group) []*host {
	return filter(c.hosts, func(h *host) bool { return g.has(h, voter) && !slices.Contains(g.hosts, h) })
}

// unready says why a group cannot take a change that could wait; "" if it can.
func (c *cluster) unready(g *group) string {
	switch {
	case !g.formed:
		return g.name() + " has not formed yet"
	case !g.Led:
		return g.name() + " has no leader"
	case len(g.arriving())+len(c.departing(g)) > 0:
		return g.name() + " has a change under way"
	}
	for _, h := range g.hosts {
		if !h.live || !g.has(h, liveVoter) {
			return "the replica of " + g.name() + " on " + h.Name + " does not answer"
		}
	}
	return ""
}

// describe returns what the layout keeps of the hosts, so that a later leader knows
// the zone, machine and roles of a silent one.
func (c *cluster) describe() map[string]layout.Host {
	hosts := map[string]layout.Host{}
	for _, h := range c.hosts {
		if h.ID != "" && (!h.removed || c.uses(h)) {
			hosts[h.Name] = h.Host.Host
		}
	}
	return hosts
}

// uses says whether a group wants a host or still counts on it.
func (c *cluster) uses(h *host) bool {
	return slices.ContainsFunc(c.groups, func(g *group) bool { return slices.Contains(g.hosts, h) || g.has(h, anyMember) })
}

func filter[T any](list []T, keep func(T) bool) (kept []T) {
	for _, v := range list {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	return kept
}
