package placement

import (
	"bytes"
	"maps"
	"slices"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// Evidence is what the rest of the cluster knows when the ctrler has lost its
// majority. The ctrler had committed all of it.
type Evidence struct {
	Configs    []shard.Config        // in any order, with repeats
	Registries []map[shard.GID]Group // whole or partial, oldest first
	Nodes      []Node
	Hosts      Hosts
	Heard      map[shard.GID]uint64 // the groups that answered, and the config that each has applied
	Lost       []shard.GID          // the groups that the operator has given up
	Layout     layout.Layout        // the one with the highest number
	Users      settings.Users       // likewise
}

// Rescue says how one replica of the ctrler goes on alone.
type Rescue struct {
	Keep     int               // how many of its unapplied commands stay
	Commands []Command         // what follows them
	Own      uint64            // the newest config that it has by itself
	Newest   uint64            // the newest afterwards
	Gaps     []uint64          // configs that nobody has any more
	Names    map[string]string // the nodes that it knows by itself; set in spite of a silent group
}

// Rescue plans the recovery of the ctrler from a replica that has applied s and
// holds tail in its log. Afterwards no number of a config in the evidence stands
// for another config.
func (s *State) Rescue(tail []Command, e Evidence) (Rescue, error) {
	known, newest := map[uint64]shard.Config{}, uint64(0)
	for _, c := range e.Configs {
		if other, ok := known[c.Num]; ok && c.Num > s.newest.Num && !sameConfig(c, other) {
			return Rescue{}, refuse("the nodes hold two different configs %d: stop the groups that were declared lost earlier", c.Num)
		}
		known[c.Num], newest = c, max(newest, c.Num)
	}
	plan := Rescue{Keep: s.trusted(tail, known, newest)}
	for _, c := range tail[:plan.Keep] {
		s, _ = s.Step(void{}, c)
	}
	if s.formed() != nil {
		return plan, refuse("this replica holds no state of the cluster: recover from another one")
	}
	plan.Own, plan.Names = s.newest.Num, s.nodes
	for num := plan.Own + 1; num <= newest; num++ {
		c, ok := known[num]
		if !ok {
			plan.Gaps = append(plan.Gaps, num)
			continue
		}
		var err *Refusal
		if s, err = s.adoptConfig(void{}, c); err != nil {
			return plan, err
		}
		plan.Commands = append(plan.Commands, AdoptConfig{c})
	}
	registry := AdoptRegistry{Groups: s.mergeRegistries(e.Registries, known), Nodes: e.Nodes}
	maps.DeleteFunc(registry.Groups, func(gid shard.GID, _ Group) bool { return s.layout.IsRetired(gid) || e.Layout.IsRetired(gid) })
	for _, gid := range slices.Sorted(maps.Keys(registry.Groups)) {
		applied, heard := e.Heard[gid]
		if !heard && registry.Groups[gid].Abandoned == 0 && !slices.Contains(e.Lost, gid) {
			return plan, refuse("group %d has no majority that answers, and may have applied a newer config: start its nodes, or give --lost %[1]d if they are gone for good", gid)
		}
		// Only a repair takes a group past a gap, or past an adopted config that a Cancel made.
		if heard && plan.Own < newest && applied < newest && (s.version >= version.CancelMoves || len(plan.Gaps) > 0 && applied < slices.Max(plan.Gaps)) {
			registry.Repair = slices.Sorted(maps.Keys(e.Heard))
		}
	}
	plan.Newest, plan.Commands = s.newest.Num, append(plan.Commands, Upgrade{version.Recovery}, registry, e.Hosts)
	if e.Layout.Num > s.layout.Num {
		if len(e.Layout.Together) > 0 {
			plan.Commands = append(plan.Commands, Upgrade{version.Colocation})
		}
		if e.Layout.HasMachines() {
			plan.Commands = append(plan.Commands, Upgrade{version.Machines})
		}
		plan.Commands = append(plan.Commands, Upgrade{version.AutomaticRoles}, layout.Decision{Layout: e.Layout, Adopt: true})
	}
	if e.Users.Num > s.users.Num { // or a removed user would come back
		plan.Commands = append(plan.Commands, Upgrade{version.StoredUsers}, settings.AdoptUsers{Users: e.Users})
	}
	return plan, nil
}

// trusted returns how much of the tail may be committed. It may end with commands
// of a deposed leader, in whose place the majority committed others. So unless it
// leads to the newest known config, it creates and retires nothing after the last known one.
func (s *State) trusted(tail []Command, known map[uint64]shard.Config, newest uint64) int {
	keep := len(tail)
	if s.newest.Num >= newest {
		return keep
	}
	for i, c := range tail {
		before := s.newest.Num
		s, _ = s.Step(void{}, c)
		_, creates := c.(CreateGroup)
		if _, decides := c.(layout.Decision); creates || decides || s.newest.Num > before {
			keep = min(keep, i)
		}
		if real, ok := known[s.newest.Num]; ok && s.newest.Num > before {
			if !sameConfig(real, s.newest) {
				break
			}
			if keep = len(tail); real.Num == newest {
				break
			}
		}
	}
	return keep
}

func sameConfig(a, b shard.Config) bool { return bytes.Equal(a.Append(nil), b.Append(nil)) }

// mergeRegistries returns the registry that fits the newest config of s, with
// the latest epoch of each group that anybody knows of.
func (s *State) mergeRegistries(others []map[shard.GID]Group, known map[uint64]shard.Config) map[shard.GID]Group {
	groups := maps.Clone(s.groups)
	for _, registry := range others {
		for gid, g := range registry {
			old := groups[gid]
			if g.Epoch == old.Epoch {
				g.Reached, g.Joined = max(g.Reached, old.Reached), g.Joined || old.Joined
				g.Generation, g.Abandoned = max(g.Generation, old.Generation), max(g.Abandoned, old.Abandoned)
				if g.Servers == nil {
					g.Servers = old.Servers
				}
			}
			if g.Left = g.Left || old.Left; g.Epoch >= old.Epoch {
				groups[gid] = g
			}
		}
	}
	for _, num := range slices.Sorted(maps.Keys(known)) {
		for gid, member := range known[num].Groups {
			g := groups[gid]
			if member.Epoch > g.Epoch {
				g = Group{Epoch: member.Epoch, Base: num - 1}
			}
			g.Joined = g.Joined || member.Epoch == g.Epoch
			groups[gid] = g
		}
	}
	for gid, g := range groups {
		_, member := s.newest.Groups[gid]
		g.Left = !member && (g.Left || g.Joined)
		if g.Abandoned > s.newest.Num {
			g.Abandoned = 0 // The config that took its shards is lost.
		}
		g.Base, g.Reached = min(g.Base, s.newest.Num), min(g.Reached, s.newest.Num)
		groups[gid] = g
	}
	return groups
}
