package placement

import (
	"maps"
	"slices"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// Layout returns where automatic hosts hold their replicas. It must not be changed.
func (s *State) Layout() layout.Layout { return s.layout }

func (s *State) decide(tx Tx, d layout.Decision) (*State, *Refusal) {
	if err := s.formed(); err != nil {
		return nil, err
	}
	if err := version.Require("automatic placement", version.AutomaticRoles, s.version); err != nil {
		return nil, refuse("%v", err)
	}
	if d.Layout.Num != s.layout.Num+1 && !(d.Adopt && d.Layout.Num > s.layout.Num) {
		return nil, refuse("the layout has changed meanwhile, and is number %d: try again", s.layout.Num)
	}
	if err := s.checkSets(d.Layout.Together); err != nil {
		return nil, err
	}
	if err := version.Require("the setting machine", version.Machines, s.version); err != nil && d.Layout.HasMachines() {
		return nil, refuse("%v", err)
	}
	to, err := s.decidedConfig(d)
	if err != nil {
		return nil, err
	}
	next := s.edit()
	if len(d.Remove) > 0 {
		removed := Hosts{Removed: map[string]bool{}}
		for _, id := range d.Remove {
			removed.Removed[id] = true
		}
		next, _ = next.mergeHosts(tx, removed) // It refuses only what was checked above.
	}
	if to.Num > s.newest.Num {
		for _, gid := range d.Leave {
			g := next.groups[gid]
			g.Left = true
			next.register(tx, gid, g)
		}
		next.commit(tx, to, RequestID{})
	}
	retired := s.layout.Retired // Only the ctrler can tell that a group is no longer needed.
	if d.Adopt {
		retired = slices.Concat(retired, d.Layout.Retired)
	}
	next.setLayout(tx, d.Layout.Clone(), retired)
	return next, nil
}

func (s *State) checkSets(sets [][]shard.ID) *Refusal {
	if err := version.Require("cluster.colocate", version.Colocation, s.version); err != nil && len(sets) > 0 {
		return refuse("%v", err)
	}
	seen := map[shard.ID]bool{}
	for _, id := range slices.Concat(sets...) {
		if int(id) >= s.cluster.Shards || seen[id] {
			return refuse("shard %d is out of range, or in two sets", id)
		}
		seen[id] = true
	}
	return nil
}

// keepSets changes the next owners so that the shards of a set which share a group now still do.
func (s *State) keepSets(owners []shard.GID) {
	for _, set := range s.layout.Together {
		next := map[shard.GID]shard.GID{}
		for _, id := range set {
			from := s.newest.Owners[id]
			if next[from] == 0 {
				next[from] = owners[id]
			}
			owners[id] = next[from]
		}
	}
}

// decidedConfig returns the config that a decision makes, or the newest if it makes none.
func (s *State) decidedConfig(d layout.Decision) (shard.Config, *Refusal) {
	if len(d.Moves)+len(d.Leave) == 0 {
		return s.newest, nil
	}
	if d.Config != s.newest.Num {
		return s.newest, refuse("the newest config is %d, not %d as planned: try again", s.newest.Num, d.Config)
	}
	to := s.newest.Clone()
	to.Num++
	for _, m := range d.Moves {
		if err := s.nextMove(&to, Move{Shard: uint64(m.Shard), GID: m.To}); err != nil {
			return to, err
		}
	}
	if len(d.Leave) > 0 {
		return to, s.nextLeave(&to, Leave{GIDs: d.Leave})
	}
	return to, nil
}

// retireLeft retires the leaving groups that are out of the config, once the
// inventories have shown that no pull or drop involves them any more.
func (s *State) retireLeft(tx Tx) *State {
	done := slices.DeleteFunc(slices.Clone(s.layout.Leaving), s.needs)
	if len(done) == 0 {
		return s
	}
	next := s.edit()
	next.setLayout(tx, s.layout.Next(), slices.Concat(s.layout.Retired, done))
	return next
}

func (s *State) needs(gid shard.GID) bool {
	_, member := s.newest.Groups[gid]
	for p := range s.owed {
		if p.donor == gid || p.receiver == gid {
			return true
		}
	}
	return member || gid == 0 || s.NeedsRepair(nil)
}

// setLayout stores l, which it may change, in a state being edited. Retired groups go
// from the registry too, so that no repair or recovery waits for them.
func (s *State) setLayout(tx Tx, l layout.Layout, retired []shard.GID) {
	l.Retired = slices.Compact(slices.Sorted(slices.Values(retired)))
	l.Leaving = slices.DeleteFunc(l.Leaving, l.IsRetired)
	for _, gid := range l.Retired {
		delete(l.Groups, gid)
		if _, ok := s.groups[gid]; ok {
			delete(s.groups, gid)
			tx.Delete(groupRow(gid))
		}
	}
	for _, p := range slices.Collect(maps.Keys(s.owed)) { // A recovery adopts configs whose pulls are over.
		if l.IsRetired(p.donor) || l.IsRetired(p.receiver) {
			s.settle(tx, p)
		}
	}
	s.layout = l
	tx.Put([]byte{rowLayout}, l.Append(nil))
}

// planned says whether all these groups are the planner's alone.
func (s *State) planned(gids []shard.GID) bool {
	return !slices.ContainsFunc(gids, func(gid shard.GID) bool { return !s.layout.Automatic(gid) })
}
