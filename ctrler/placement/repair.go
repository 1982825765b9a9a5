package placement

import (
	"maps"
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// Abandon gives up the present epoch of a group. It leaves the config, and a Repair
// becomes due. Like Progress and Repair it exists since version 2.
type Abandon struct{ GID shard.GID }

// Progress records which groups were recovered and which moves have ended.
type Progress struct{ Groups []migrate.Inventory }

// Repair makes a config that gives each shard to the group with its newest complete
// copy, and then one that restores the placement. The groups must be paused.
type Repair struct{ Groups []migrate.Inventory }

// Repaired is the result of a Repair.
type Repaired struct {
	Num   uint64     // the config that the groups jump to
	Empty []shard.ID // shards without a complete copy
	Stale []shard.ID // shards whose copy may lack the last writes
}

// LastRepair returns the result of the last Repair; its Num is 0 if there was none.
func (s *State) LastRepair() Repaired { return s.repaired }

func (s *State) abandon(tx Tx, c Abandon) (*State, *Refusal) {
	if err := version.Require("group abandon", version.Recovery, s.version); err != nil {
		return nil, refuse("%v", err)
	}
	g, known := s.groups[c.GID]
	if !known {
		return nil, refuse("there is no group %d: see `shardkv status`", c.GID)
	}
	if g.Abandoned > 0 {
		return s, nil
	}
	to := s.newest.Clone()
	to.Num++
	if _, member := to.Groups[c.GID]; member {
		if err := s.nextLeave(&to, Leave{GIDs: []shard.GID{c.GID}}); err != nil {
			return nil, err
		}
	}
	next := s.edit()
	g.Abandoned, g.Left = to.Num, true
	next.register(tx, c.GID, g)
	next.commit(tx, to, RequestID{})
	return next, nil
}

// current says whether an inventory is from replicas that still count.
func (s *State) current(inv migrate.Inventory) bool {
	g, known := s.groups[inv.GID]
	return known && g.Abandoned == 0 && inv.Epoch == g.Epoch && inv.Generation >= g.Generation
}

func (s *State) progress(tx Tx, groups []migrate.Inventory) *State {
	next := s.edit()
	var reports []Report
	for _, inv := range groups {
		if !next.current(inv) {
			continue
		}
		if g := next.groups[inv.GID]; inv.Generation > g.Generation {
			g.Generation = inv.Generation
			next.register(tx, inv.GID, g)
		}
		reports = append(reports, Report{inv.GID, inv.Epoch, inv.Config, inv.Pulling})
	}
	next.conclude(tx, reports)
	return next
}

// NeedsProgress says whether a Progress must be committed before OrderFor is asked.
func (s *State) NeedsProgress(groups []migrate.Inventory) bool {
	return slices.ContainsFunc(groups, func(inv migrate.Inventory) bool { return s.current(inv) && inv.Unverified }) ||
		len(s.owed) > 0 && len(s.progress(void{}, groups).owed) < len(s.owed)
}

// OrderFor returns the order that a group waits for; Inspect if there is none.
func (s *State) OrderFor(r Reader, inv migrate.Inventory) (o migrate.Order, err error) {
	switch {
	case !s.current(inv):
	case inv.Unverified:
		o = migrate.Order{Kind: migrate.Verify, Generation: inv.Generation, Num: s.newest.Num}
		o.Changed, err = s.changedAfter(r, inv.Config)
	case max(inv.Config, inv.PausedAt) < s.repaired.Num:
		o.Kind = migrate.Reset
		o.Config, err = s.Query(r, s.repaired.Num)
	case inv.HeldAt > 0 && inv.HeldAt < s.newest.Num && inv.Config >= s.repaired.Num:
		o = migrate.Order{Kind: migrate.Resume, Num: s.newest.Num}
	}
	return o, err
}

// changedAfter returns, by shard, the last config above num that changed its owner.
func (s *State) changedAfter(r Reader, num uint64) ([]uint64, error) {
	changed := make([]uint64, len(s.newest.Owners))
	for num++; num <= s.newest.Num; num++ {
		d, err := getDelta(r, num)
		if err != nil {
			return nil, err
		}
		if _, lost := r.Get(numRow(rowGap, num)); lost { // It may have moved any shard.
			d.Owners = []run{{Count: uint64(len(changed))}}
		}
		for _, run := range d.Owners {
			for i := run.First; i < min(run.First+run.Count, uint64(len(changed))); i++ {
				changed[i] = num
			}
		}
	}
	return changed, nil
}

// NeedsRepair says whether a group was abandoned, or has paused, since the last Repair.
func (s *State) NeedsRepair(groups []migrate.Inventory) bool {
	for gid, g := range s.groups {
		if g.Abandoned > s.repaired.Num || s.owed[pull{unknownReceiver, gid}] > 0 {
			return true
		}
	}
	return slices.ContainsFunc(groups, func(inv migrate.Inventory) bool {
		return s.current(inv) && inv.PausedAt >= max(1, s.repaired.Num)
	})
}

// Missing returns the groups that may hold a shard and are not in the list, ascending.
func (s *State) Missing(groups []migrate.Inventory) []shard.GID {
	needed := s.newest.Counts()
	for p := range s.owed {
		needed[p.donor]++
	}
	for _, inv := range groups {
		if s.current(inv) {
			delete(needed, inv.GID)
		}
	}
	maps.DeleteFunc(needed, func(gid shard.GID, n int) bool { return n == 0 || s.groups[gid].Abandoned > 0 })
	return slices.Sorted(maps.Keys(needed))
}

func (s *State) repair(tx Tx, c Repair) (*State, *Refusal) {
	if err := s.formed(); err != nil {
		return nil, err
	}
	paused := slices.DeleteFunc(slices.Clone(c.Groups), func(inv migrate.Inventory) bool {
		return inv.Unverified || inv.PausedAt < s.newest.Num
	})
	if missing := s.Missing(paused); len(missing) > 0 {
		return nil, refuse("group %d may hold shards and has not paused its moves", missing[0])
	}
	next := s.edit()
	held, result := s.locate(paused)
	next.restart(tx, held, result)
	if !slices.Equal(held.Owners, s.newest.Owners) {
		wanted := s.newest.Clone()
		wanted.Num = held.Num + 1
		next.commit(tx, wanted, RequestID{})
	}
	return next, nil
}

// restart commits the config that every group jumps to, in a state being edited.
func (s *State) restart(tx Tx, held shard.Config, result Repaired) {
	s.commit(tx, held, RequestID{})
	for p := range s.owed {
		s.settle(tx, p)
	}
	s.repaired = result
	tx.Put([]byte{rowRepair}, result.append(nil))
}

// newestCopies returns the next config with each shard at its newest complete copy,
// and those copies. A shard without one keeps its owner.
func (s *State) newestCopies(groups []migrate.Inventory) (shard.Config, []migrate.Copy) {
	held := s.newest.Clone()
	held.Num++
	best := make([]migrate.Copy, len(held.Owners))
	for _, inv := range groups {
		for _, c := range inv.Copies {
			if s.current(inv) && int(c.Shard) < len(best) && c.Owned > best[c.Shard].Owned {
				best[c.Shard], held.Owners[c.Shard] = c, inv.GID
			}
		}
	}
	return held, best
}

// admitOwners puts groups that have left back into a config that gives them shards.
func (s *State) admitOwners(c *shard.Config) {
	for _, gid := range c.Owners {
		if _, member := c.Groups[gid]; !member && gid != 0 {
			c.Groups[gid] = shard.Group{Epoch: s.groups[gid].Epoch}
		}
	}
}

// locate returns the config of a Repair, and what it loses.
func (s *State) locate(groups []migrate.Inventory) (shard.Config, Repaired) {
	held, best := s.newestCopies(groups)
	s.admitOwners(&held)
	damaged := func(gid shard.GID) bool { return s.groups[gid].Abandoned > 0 || s.groups[gid].Generation > 0 }
	result := Repaired{Num: held.Num}
	for i, gid := range held.Owners {
		switch c := best[i]; {
		case gid == 0:
		case c.Owned == 0:
			result.Empty = append(result.Empty, shard.ID(i))
		case c.Frozen && (damaged(gid) || damaged(c.Peer)):
			result.Stale = append(result.Stale, shard.ID(i))
		}
	}
	return held, result
}

// PlanAbandon returns what the Repair after an Abandon would lose, if these groups
// held all copies that are left, and the groups that it would wait for.
func (s *State) PlanAbandon(gid shard.GID, groups []migrate.Inventory) (Repaired, []shard.GID, error) {
	next, err := s.progress(void{}, groups).abandon(void{}, Abandon{gid})
	if err != nil {
		return Repaired{}, nil, err
	}
	_, result := next.locate(groups)
	return result, next.Missing(groups), nil
}
