// Package layout says which hosts hold which Raft groups. The ctrler stores the
// layout, package planner decides on it, and nodes and leaders follow it.
//
// A layout is a wish. It makes a node open a replica, but never delete one: see
// Layout.Dispose.
//
// It is pure, and exists since cluster version 3.
package layout

import (
	"maps"
	"slices"

	"shardkv/internal/shard"
)

// FirstGID is the lowest number of a group that the planner creates.
const FirstGID shard.GID = 1001

// Layout is shared once made: Clone it before a change. Its lists are sorted.
type Layout struct {
	Num uint64 // 0: nothing was ever planned
	// Groups names the hosts that are to vote in each Raft group, 0 being the ctrler.
	// A group that involves no automatic host is absent, and follows the files alone.
	Groups   map[shard.GID][]string
	Hosts    map[string]Host // by name, as last heard
	Draining []string        // hosts that give up their replicas and then leave
	Lost     []string        // hosts that were silent for replace_after, until they answer or hold nothing
	Leaving  []shard.GID     // groups that give up their shards and are then retired
	Retired  []shard.GID     // groups that have ended; their numbers are not used again
	// Together has disjoint sets of shards that belong in one group each. Since cluster version 6.
	Together [][]shard.ID `json:",omitempty"`

	Paused    bool // the planner decides nothing
	Filling   bool // hosts or groups have changed, so shards move without waiting
	ByTraffic bool // shards were moved for load, so traffic counts whenever shards move
}

// Host is what a node's file says.
type Host struct {
	ID          string // node id
	Zone        string // "": it shares a zone with nobody
	Machine     string `json:",omitempty"` // "": likewise. Since cluster version 9.
	Weight      float64
	Auto        bool        // roles.auto; otherwise it is pinned to Roles
	Roles       []shard.GID // of a pinned host, 0 being the ctrler
	MaxReplicas int         // of an automatic host, not counting the ctrler's
	Seed        bool        // gossip.join names it
}

// HasMachines says whether any host names its machine.
func (l Layout) HasMachines() bool {
	for _, name := range slices.Sorted(maps.Keys(l.Hosts)) {
		if l.Hosts[name].Machine != "" {
			return true
		}
	}
	return false
}

// Decision is the ctrler's command that replaces the layout. All of it happens or none.
type Decision struct {
	Layout Layout // refused unless its Num follows the present one

	// Moves and Leave make one config, and are refused unless Config is the newest.
	Config uint64
	Moves  []Move
	Leave  []shard.GID

	Remove []string // ids of drained nodes, which are gone for good

	// Adopt restores a layout of any higher number, when the ctrler is recovered.
	Adopt bool
}

// Move gives a shard to another group.
type Move struct {
	Shard shard.ID
	To    shard.GID
}

// Clone returns a copy whose maps and lists may be changed.
func (l Layout) Clone() Layout {
	groups, hosts := map[shard.GID][]string{}, map[string]Host{}
	for gid, names := range l.Groups {
		groups[gid] = slices.Clone(names)
	}
	maps.Copy(hosts, l.Hosts)
	l.Groups, l.Hosts, l.Lost = groups, hosts, slices.Clone(l.Lost)
	l.Draining, l.Leaving, l.Retired = slices.Clone(l.Draining), slices.Clone(l.Leaving), slices.Clone(l.Retired)
	l.Together = slices.Clone(l.Together)
	for i, set := range l.Together {
		l.Together[i] = slices.Clone(set)
	}
	return l
}

// Next returns a copy with the following number.
func (l Layout) Next() Layout {
	l = l.Clone()
	l.Num++
	return l
}

// Pause returns the decision that stops or starts the planner.
func (l Layout) Pause(paused bool) Decision {
	l = l.Next()
	l.Paused = paused
	return Decision{Layout: l}
}

// Assigned returns the Raft groups of which a host is to hold a replica, ascending.
func (l Layout) Assigned(host string) (gids []shard.GID) {
	for gid, names := range l.Groups {
		if slices.Contains(names, host) {
			gids = append(gids, gid)
		}
	}
	slices.Sort(gids)
	return gids
}

// Automatic says whether the layout has a group, and on no pinned host.
func (l Layout) Automatic(gid shard.GID) bool {
	return len(l.Groups[gid]) > 0 && !slices.ContainsFunc(l.Groups[gid], func(name string) bool {
		h, known := l.Hosts[name]
		return known && !h.Auto
	})
}

// IsRetired says whether a group has ended for good.
func (l Layout) IsRetired(gid shard.GID) bool {
	_, found := slices.BinarySearch(l.Retired, gid)
	return found
}
