package planner

import (
	"math"
	"slices"

	"shardkv/internal/shard"
)

// maxExtraCopying is how many times the least possible bytes a set may copy to meet in a group with less load.
const maxExtraCopying = 2

// A bundle is the shards that move as one: those of a set that are in one group, or else a single shard.
type bundle struct {
	shards []shard.ID
	owner  *group
	Load
	score float64
}

// bundles returns all bundles, in the order of their first shards.
func (c *cluster) bundles(sets [][]shard.ID) (all []*bundle) {
	groups := map[shard.GID]*group{}
	for _, g := range c.groups {
		groups[g.GID] = g
	}
	owners := c.in.Config.Owners
	together := partitionOf(sets)
	taken := make([]bool, len(owners))
	for id, gid := range owners {
		if taken[id] {
			continue
		}
		u := &bundle{owner: groups[gid]}
		for _, member := range together.of(shard.ID(id)) {
			if owners[member] == gid {
				u.shards = append(u.shards, member)
				u.Bytes += c.in.Shards[member].Bytes
				u.Traffic += c.in.Shards[member].Traffic
				taken[member] = true
			}
		}
		all = append(all, u)
	}
	return all
}

func (u *bundle) isSet() bool { return len(u.shards) > 1 }

// size counts each shard as minBytes larger.
func (u *bundle) size() int64 { return u.Bytes + int64(len(u.shards))*minBytes }

// gather returns the moves that bring sets into one group each.
func (c *cluster) gather() (moves []shardMove) {
	owners := c.in.Config.Owners
	apart := filter(c.sets, func(set []shard.ID) bool {
		return slices.ContainsFunc(set, func(id shard.ID) bool { return owners[id] != owners[set[0]] })
	})
	if len(apart) == 0 || c.forecast {
		return nil
	}
	b := c.newBalance(c.sets, true, loadStart)
	for _, set := range apart {
		parts := filter(b.bundles, func(u *bundle) bool { return slices.Contains(set, u.shards[0]) })
		moves = append(moves, b.unite(parts, shardNames(set)+" often commit together, and cluster.colocate is on")...)
		if len(moves) >= c.batch() {
			break
		}
	}
	return moves
}

// unite moves the parts of a set to the group of one of them. It does nothing while a group is not
// ready, since moves that wait would hold up all others.
func (b *balance) unite(parts []*bundle, reason string) (moves []shardMove) {
	if slices.ContainsFunc(parts, func(u *bundle) bool { return !slices.Contains(b.groups, u.owner) || b.c.unready(u.owner) != "" }) {
		return nil
	}
	stays := b.chooseStaying(parts)
	if stays == nil {
		return nil
	}
	for _, u := range parts {
		if u != stays {
			moves = append(moves, b.move(u, slices.Index(b.groups, stays.owner), reason)...)
		}
	}
	for i := range moves {
		moves[i].named = true
	}
	return moves
}

// chooseStaying returns the part of a set that the others should join, or nil if none can take them.
func (b *balance) chooseStaying(parts []*bundle) (best *bundle) {
	var size, bytes, largest int64
	var score float64
	for _, u := range parts {
		size += u.size()
		bytes += u.Bytes
		score += u.score
	}
	possible := filter(parts, func(to *bundle) bool {
		return !slices.ContainsFunc(parts, func(u *bundle) bool {
			return u != to && (bothPinned(u.owner, to.owner) || !b.hasRoom(u.owner, to.owner, bytes-to.Bytes))
		})
	})
	for _, u := range possible {
		largest = max(largest, u.size())
	}
	// The groups are compared as they would be without the set.
	b.countAtOwners(parts, -1)
	defer b.countAtOwners(parts, 1)
	least := math.Inf(1)
	for _, u := range possible {
		cost := b.rise(slices.Index(b.groups, u.owner), score, nil)
		if cost < least && size-u.size() <= maxExtraCopying*(size-largest) {
			best = u
			least = cost
		}
	}
	return best
}

func (b *balance) countAtOwners(parts []*bundle, sign int) {
	for _, u := range parts {
		b.count(slices.Index(b.groups, u.owner), u, sign)
	}
}
