package traffic

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"shardkv/internal/shard"
	"shardkv/node/api"
)

const (
	minLoad   = 100  // accesses per second below which a group is never overloaded
	imbalance = 1.5  // an overloaded group has so many times the mean load of the others
	minGain   = 0.02 // the part of its load that a move has to save
	maxMoves  = 8
)

// advise returns nil unless one group has far more load than the others. It
// changes load, which holds the groups that can take part in a move.
func advise(load map[shard.GID]float64, shards []counts, owners []shard.GID, sets [][]shard.ID) *api.Advice {
	if len(load) < 2 {
		return nil
	}
	var total float64
	for _, l := range load {
		total += l
	}
	_, busiest := extremes(load)
	peak := load[busiest]
	if peak < max(minLoad, imbalance*(total-peak)/float64(len(load)-1)) {
		return nil
	}
	a := &api.Advice{GID: uint32(busiest), Moves: planMoves(load, shards, withoutSets(owners, sets))}
	a.Text = fmt.Sprintf("Group %d carries %.0f%% of the load. ", busiest, 100*peak/total)
	_, next := extremes(load)
	switch id, hottest := hottestShard(shards, owners, busiest); {
	case len(a.Moves) > 0:
		a.Text += fmt.Sprintf("To bring the busiest group down to %.0f%%, run:", 100*load[next]/total)
	case hottest > peak/2:
		a.Text += fmt.Sprintf("Shard %d alone has %.0f%%, so no move would even it out.", id, 100*hottest/total)
	default:
		a.Text += "No single shard is worth moving."
	}
	return a
}

// withoutSets returns a copy of owners that lacks the shards which the planner would move back.
func withoutSets(owners []shard.GID, sets [][]shard.ID) []shard.GID {
	owners = slices.Clone(owners)
	for _, id := range slices.Concat(sets...) {
		if int(id) < len(owners) {
			owners[id] = 0
		}
	}
	return owners
}

// planMoves greedily moves the shard that best evens out the busiest and the
// idlest group. It applies the moves to load, and takes their shards out of owners.
func planMoves(load map[shard.GID]float64, shards []counts, owners []shard.GID) []api.SuggestedMove {
	moves := []api.SuggestedMove{}
	for range maxMoves {
		to, from := extremes(load)
		best, lowest := -1, load[from]*(1-minGain)
		for id, gid := range owners {
			l := shards[id].sum()
			if peak := max(load[from]-l, load[to]+l); gid == from && peak < lowest {
				best, lowest = id, peak
			}
		}
		if best < 0 {
			break
		}
		load[from] -= shards[best].sum()
		load[to] += shards[best].sum()
		owners[best] = 0
		moves = append(moves, api.SuggestedMove{Shard: best, From: uint32(from), To: uint32(to)})
	}
	return moves
}

func extremes(load map[shard.GID]float64) (idlest, busiest shard.GID) {
	gids := slices.Sorted(maps.Keys(load))
	byLoad := func(a, b shard.GID) int { return cmp.Compare(load[a], load[b]) }
	return slices.MinFunc(gids, byLoad), slices.MaxFunc(gids, byLoad)
}

func hottestShard(shards []counts, owners []shard.GID, of shard.GID) (hottest int, load float64) {
	for id, gid := range owners {
		if gid == of && shards[id].sum() > load {
			hottest, load = id, shards[id].sum()
		}
	}
	return hottest, load
}
