package planner

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"shardkv/internal/shard"
)

// Memory holds what one leader has timed. Losing it only delays decisions.
type Memory struct {
	Silent  map[string]int64 // since when each host does not answer
	Down    map[string]int64 // since when a wanted replica does not run, by "gid/host"
	Broken  map[string]int64 // when a replica was last overdue on each host that answers
	Stalled map[string]int64 // when a copy last made no progress on each host

	Hosts      string // the hosts that can take replicas
	HostsSince int64

	Uneven      bool
	UnevenSince int64
	Leveling    bool // shards are being moved for load

	Oversized      bool // the groups are too large for the free disk space
	OversizedSince int64
	FittedBytes    int64 // the size of all shards before that; 0 if unknown
	Room           Room  `json:",omitzero"`

	Owners []shard.GID        // in the last config seen
	Moved  map[shard.ID]int64 // when each shard last changed its owner
	Linked map[shard.ID]int64 `json:",omitempty"` // when each shard of a set last committed with another
}

const (
	// quickSettle replaces Timing.Settle while there are at most smallCluster bytes:
	// waiting for further hosts only pays if it saves copying.
	quickSettle  = 5000
	smallCluster = 256 << 20

	// A copy that makes no progress for stallTimeout goes to another host. For Timing.Uneven,
	// its receiver then gets only those copies that are needed and fit nowhere else.
	stallTimeout = 30_000
)

// remember brings the memory up to date, and marks who has been away for too long.
func (c *cluster) remember() {
	old, now := c.in.Memory, c.in.Now
	m := old
	m.Silent, m.Down, m.Broken = map[string]int64{}, map[string]int64{}, map[string]int64{}
	since := func(times map[string]int64, key string) int64 {
		if t, ok := times[key]; ok {
			return t
		}
		return now
	}
	var usable strings.Builder
	for _, h := range c.hosts {
		if !h.live {
			m.Silent[h.Name] = since(old.Silent, h.Name)
			// One that holds nothing is gone at once, or each new leader would plan with it for a while.
			h.gone = h.removed || c.overdue(m.Silent[h.Name]) || !c.uses(h) ||
				c.in.Timing.ReplaceAfter > 0 && slices.Contains(c.in.Layout.Lost, h.Name)
		} else {
			fmt.Fprintln(&usable, h.Name, h.Auto, h.Zone, h.Machine, h.Weight, h.Roles)
			if at, ok := old.Broken[h.Name]; ok && now-at < c.in.Timing.Rest { // A restart clears it sooner.
				m.Broken[h.Name], h.broken = at, true
			}
		}
	}
	if usable.String() != old.Hosts {
		m.Hosts, m.HostsSince = usable.String(), now
	}
	for _, g := range c.groups {
		for _, h := range g.hosts {
			if h.Auto && h.full() {
				continue // A full disk stops replicas. They leave for that reason, and may return once it has space.
			}
			if key := replicaKey(g, h); h.live && g.Led && !g.has(h, running) {
				if m.Down[key] = since(old.Down, key); c.overdue(m.Down[key]) {
					m.Broken[h.Name], h.broken = now, true
				}
			}
		}
	}
	m.Owners, m.Moved = c.in.Config.Owners, map[shard.ID]int64{}
	maps.Copy(m.Moved, old.Moved)
	maps.DeleteFunc(m.Moved, func(_ shard.ID, at int64) bool { return now-at >= c.in.Timing.Rest })
	for id, gid := range old.Owners[:min(len(old.Owners), len(m.Owners))] {
		if gid != 0 && gid != m.Owners[id] {
			m.Moved[shard.ID(id)] = now
		}
	}
	m.Stalled = c.rememberStalls()
	c.memory = m
	c.rememberSize()
}

func (c *cluster) rememberStalls() map[string]int64 {
	stalls := map[string]int64{}
	for _, h := range c.hosts {
		at, known := c.in.Memory.Stalled[h.Name]
		if slices.ContainsFunc(c.groups, func(g *group) bool { return g.has(h, stalledCopy) }) {
			at, known = c.in.Now, true
		}
		if known && h.live && c.in.Now-at < c.in.Timing.Uneven {
			stalls[h.Name] = at
			h.stalled = true
		}
	}
	return stalls
}

func stalledCopy(m Member) bool { return !m.Voter && m.Live && m.Stalled >= stallTimeout }

// stall says why a copy of a group to a host makes no progress; "" if it does.
func (c *cluster) stall(g *group, h *host) string {
	switch {
	case !h.live:
		return h.Name + " does not answer"
	case h.Short && g.GID != 0:
		return h.diskTrouble()
	case c.failed(g, h):
		return "the replica on " + h.Name + " does not open"
	case !g.has(h, stalledCopy):
		return ""
	case h.Free < c.spaceForCopy(h, g.diskBytes()):
		return fmt.Sprintf("%s has %s of free disk, and the copy needs %s", h.Name, size(h.Free), size(c.spaceForCopy(h, g.diskBytes())))
	}
	return fmt.Sprintf("the copy to %s has made no progress for %s", h.Name, duration(stallTimeout))
}

func replicaKey(g *group, h *host) string { return fmt.Sprint(g.GID, "/", h.Name) }

func (c *cluster) overdue(since int64) bool {
	return c.in.Timing.ReplaceAfter > 0 && c.in.Now-since >= c.in.Timing.ReplaceAfter
}

// failed says whether a host that answers has not run its replica for too long.
func (c *cluster) failed(g *group, h *host) bool {
	since, down := c.memory.Down[replicaKey(g, h)]
	return down && c.overdue(since)
}

// unstable says why data is not yet copied just to even out the hosts; "" if it may be.
func (c *cluster) unstable() string {
	wait := c.in.Timing.Settle
	if c.totalBytes() <= smallCluster {
		wait = min(wait, quickSettle)
	}
	if c.in.Now-c.memory.HostsSince < wait {
		return "the hosts have to stay the same for " + duration(wait)
	}
	return ""
}
