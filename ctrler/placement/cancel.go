package placement

import (
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// Cancel returns the command that makes a config which gives each shard to the group that
// holds it. Unlike a Repair it does not restore the placement, and some groups may be
// silent. The listed groups must be held. Without any, it gives up a cancellation: it repeats
// the newest config, after which held groups may resume. Since version 3; see migrate/DESIGN.md.
func (*State) Cancel(held []migrate.Inventory) Command { return cancellation{held} }

type cancellation struct{ Groups []migrate.Inventory }

// PlanCancel says whether the groups that answered should be held for a Cancel.
// They need not be if nothing moves.
func (s *State) PlanCancel(groups []migrate.Inventory) (moving bool, err error) {
	known := s.progress(void{}, groups)
	if _, refusal := known.holders(groups); refusal != nil {
		return false, refusal
	}
	return len(known.owed) > 0, nil
}

func (s *State) cancel(tx Tx, c cancellation) (*State, *Refusal) {
	if len(c.Groups) == 0 {
		next, same := s.edit(), s.newest.Clone()
		same.Num++
		next.commit(tx, same, RequestID{})
		return next, nil
	}
	for _, inv := range c.Groups {
		if inv.HeldAt < s.newest.Num {
			return nil, refuse("the config changed while group %d paused its moves: try again", inv.GID)
		}
	}
	held, err := s.progress(void{}, c.Groups).holders(c.Groups)
	if err != nil {
		return nil, err
	}
	next := s.edit()
	for _, gid := range held.GIDs() {
		if _, member := s.newest.Groups[gid]; !member {
			g := next.groups[gid]
			g.Left = false
			next.register(tx, gid, g)
			held.Groups[gid] = shard.Group{Epoch: g.Epoch, Members: s.founders(g)}
		}
	}
	next.restart(tx, held, Repaired{Num: held.Num})
	return next, nil
}

// founders returns the names of the nodes that formed a group.
func (s *State) founders(g Group) (names []string) {
	for _, server := range g.Servers {
		if name, known := s.nodes[shard.NodeOf(server)]; known {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// holders returns the next config with each shard where it is, if that is certain
// although only these groups have answered.
func (s *State) holders(groups []migrate.Inventory) (shard.Config, *Refusal) {
	if err := version.Require("migrations cancel", version.CancelMoves, s.version); err != nil {
		return shard.Config{}, refuse("%v", err)
	}
	if s.NeedsRepair(nil) || slices.ContainsFunc(groups, func(inv migrate.Inventory) bool { return inv.Unverified || inv.PausedAt > 0 }) {
		return shard.Config{}, refuse("a group was recovered or abandoned, and its shards are not yet repaired: see `shardkv status`")
	}
	groups = slices.DeleteFunc(slices.Clone(groups), func(inv migrate.Inventory) bool { return !s.current(inv) })
	answered := map[shard.GID]bool{}
	for _, inv := range groups {
		// Its copies may be outdated by now, or it has yet to start the shards of the first config.
		if inv.Config < max(s.repaired.Num, min(1, s.newest.Num)) {
			return shard.Config{}, refuse("group %d is still catching up with the configs: try again", inv.GID)
		}
		answered[inv.GID] = true
	}
	held, copies := s.newestCopies(groups)
	sources := s.sources(s.Missing(groups))
	for i, c := range copies {
		switch from := sources[held.Owners[i]]; {
		case c.Frozen && !answered[c.Peer]:
			return held, refuse("shard %d is frozen for group %d, which has no leader and may have served it since: %s", i, c.Peer, revive(c.Peer))
		case c.Owned > 0:
		case len(from) > 1:
			return held, refuse("shard %d may be on group %d or %d, and neither has a leader: %s", i, from[0], from[1], revive(from[0]))
		case len(from) == 1:
			held.Owners[i] = from[0]
		}
	}
	s.admitOwners(&held)
	return held, nil
}

// sources returns, by owner, the silent groups that may still hold one of its shards.
func (s *State) sources(silent []shard.GID) map[shard.GID][]shard.GID {
	sources := map[shard.GID][]shard.GID{}
	for _, gid := range silent {
		for _, owner := range append(s.Witnesses(gid), gid) {
			sources[owner] = append(sources[owner], gid)
		}
	}
	return sources
}

func revive(gid shard.GID) string {
	return refuse("start the nodes of group %d, or run `shardkv group recover %[1]d --from NODE` or `shardkv group abandon %[1]d`", gid).Text
}
