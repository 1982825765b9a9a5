package traffic

import (
	"maps"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/peers/topology"
)

// merge makes the cluster's traffic of the nodes' reports.
func merge(reports []report, shards int, table *topology.Table, sets [][]shard.ID) api.Traffic {
	owners := table.Config.Owners
	t := api.Traffic{
		Keys:  mergeKeys(reports, owners),
		Nodes: map[string]api.Rates{}, Groups: map[uint32]api.Rates{}, Shards: make([]api.Rates, shards),
	}
	byShard := make([]counts, shards)
	for _, r := range reports {
		var node counts
		for _, s := range r.Shards {
			if int(s.Shard) < shards {
				byShard[s.Shard], node = byShard[s.Shard].plus(s.Counts), node.plus(s.Counts)
			}
		}
		t.Nodes[r.node] = node.rounded()
	}
	var total counts
	byGroup := map[shard.GID]counts{}
	for id, c := range byShard {
		gid := owner(owners, shard.ID(id))
		t.Shards[id], byGroup[gid], total = c.rounded(), byGroup[gid].plus(c), total.plus(c)
	}
	led := map[shard.GID]float64{}
	for gid := range table.Config.Groups {
		t.Groups[uint32(gid)] = byGroup[gid].rounded()
		if table.Leaders[gid] != "" { // Shards can move only between groups with leaders.
			led[gid] = byGroup[gid].sum()
		}
	}
	t.Rates, t.Advice = total.rounded(), advise(led, byShard, owners, sets)
	return t
}

func mergeKeys(reports []report, owners []shard.GID) (list []api.HotKey) {
	merged := map[key]keyRates{}
	for _, r := range reports {
		for _, k := range r.Keys {
			m := merged[k.Key]
			merged[k.Key] = keyRates{k.Key, m.Rates.plus(k.Rates), m.Spread || k.Spread}
		}
	}
	for _, k := range slices.SortedFunc(maps.Values(merged), hottestFirst) {
		if rates := k.Rates.rounded(); rates.Sum() > 0 && k.Key.DB != kv.FunctionDB {
			list = append(list, api.HotKey{
				Key: k.Key.Name, DB: kv.DBNumber(k.Key.DB), Shard: int(k.Key.Shard), GID: uint32(owner(owners, k.Key.Shard)), Rates: rates, Spread: k.Spread,
			})
		}
	}
	return list
}

func (c counts) rounded() api.Rates {
	return api.Rates{Reads: int64(math.Round(c.Reads)), Writes: int64(math.Round(c.Writes))}
}
