package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/api"
)

// pinned is one replica that takes part in a comparison.
type pinned struct {
	node  string
	pin   string
	index uint64
	list  []group.ShardHash
	err   error
}

// Verify compares the replicas of every group, each group at one log index, and looks for torn keys.
func (a *Service) Verify(ctx context.Context) (api.Verification, error) {
	asking, cancel := firstPart(ctx, 0.25)
	v := view{Service: a, reports: a.gather(asking)}
	cancel()
	config, err := v.config(ctx)
	if err != nil {
		return api.Verification{}, err
	}
	out := api.Verification{OK: true, Shards: []api.VerifiedShard{}, Unanswered: []string{}}
	var mu sync.Mutex
	var wg sync.WaitGroup
	held := map[shard.GID][]group.ShardHash{} // of the groups that answered
	gids := slices.Compact(slices.Sorted(slices.Values(append(v.groups(), config.GIDs()...))))
	for _, gid := range gids {
		wg.Go(func() {
			replicas := v.holders(gid, config)
			shards, silent := v.verify(ctx, gid, replicas)
			if _, in := config.Groups[gid]; in && len(replicas) == 0 {
				silent = append(silent, api.GroupName(gid)+": none of its nodes is known here")
			}
			torn := v.tornKeys(ctx, gid, replicas)
			mu.Lock()
			defer mu.Unlock()
			addTorn(&out.Torn, torn)
			late := len(torn.Unchecked) > 0 && ctx.Err() != nil
			out.OK = out.OK && torn.Count == 0 && !late
			out.Shards = append(out.Shards, shards...)
			out.Unanswered = append(out.Unanswered, silent...)
			for _, r := range replicas {
				if r.err == nil {
					held[gid] = append(held[gid], r.list...)
				}
			}
		})
	}
	wg.Wait()
	out.Shards = append(out.Shards, uncompared(config, gids, held)...)
	for _, s := range out.Shards {
		out.OK = out.OK && s.OK
	}
	slices.SortFunc(out.Shards, func(a, b api.VerifiedShard) int {
		return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.GID, b.GID))
	})
	slices.Sort(out.Unanswered)
	return out, nil
}

// config returns the newest config that any report names. Without it a verification
// could leave shards out and succeed.
func (v view) config(ctx context.Context) (shard.Config, error) {
	var num uint64
	for _, r := range v.reports {
		num = max(num, r.Config)
		for _, replica := range r.Replicas {
			num = max(num, replica.Config)
		}
	}
	asking, cancel := firstPart(ctx, 0.25)
	defer cancel()
	config := v.newest(asking, num)
	if _, leader := best(v.replicas(0)); config.Num < num || config.Num == 0 && leader == "" {
		return config, api.Unavailable("this node does not know the newest config, nothing was compared: try again, or see `shardkv status`")
	}
	return config, nil
}

// uncompared returns a failed row for each shard whose data may not have been compared:
// nobody showed it, its owner is silent, or it is still to come from a group that may be.
func uncompared(config shard.Config, gids []shard.GID, held map[shard.GID][]group.ShardHash) (rows []api.VerifiedShard) {
	shown, whole := map[shard.ID]bool{}, map[shard.ID]bool{}
	for _, list := range held {
		for _, h := range list {
			shown[h.Shard], whole[h.Shard] = true, whole[h.Shard] || h.Status != migrate.Pulling
		}
	}
	silent := func(gid shard.GID) bool { _, answered := held[gid]; return !answered }
	for id, gid := range config.Owners {
		if s := shard.ID(id); gid != 0 && (!shown[s] || silent(gid) || !whole[s] && slices.ContainsFunc(gids, silent)) {
			rows = append(rows, api.VerifiedShard{Shard: id, GID: uint32(gid), Replicas: []api.VerifiedReplica{}})
		}
	}
	return rows
}

// verify compares the replicas of one group: all pin what they have applied,
// and then hash at the highest of those indexes; where they differ, at the next
// one at which the stores of all replicas can show their state.
func (v view) verify(ctx context.Context, gid shard.GID, replicas []*pinned) (shards []api.VerifiedShard, silent []string) {
	high, alike := uint64(0), true
	pinning, cancel := firstPart(ctx, 0.25)
	defer cancel()
	pinning, cancel = context.WithTimeout(pinning, group.PinWait)
	v.each(replicas, func(r *pinned) { r.pin, r.index, r.err = v.peers.Pin(pinning, r.node, gid) })
	cancel()
	for _, r := range replicas {
		alike = alike && (r.err != nil || high == 0 || r.index == high)
		high = max(high, r.index)
	}
	if !alike {
		high = group.Comparable(high)
	}
	hashing, cancel := firstPart(ctx, 0.9) // a silent replica must leave time to look for torn keys
	defer cancel()
	v.each(replicas, func(r *pinned) {
		if r.err == nil {
			r.list, r.err = v.peers.Hashes(hashing, r.node, gid, r.pin, high)
		}
	})
	rows := map[shard.ID]*api.VerifiedShard{}
	answered := 0
	for _, r := range replicas {
		if r.err != nil {
			silent = append(silent, fmt.Sprintf("%s on %s: %v", api.GroupName(gid), v.peers.Name(r.node), r.err))
			continue
		}
		answered++
		for _, h := range r.list {
			if rows[h.Shard] == nil {
				rows[h.Shard] = &api.VerifiedShard{Shard: int(h.Shard), GID: uint32(gid), Index: high}
			}
			rows[h.Shard].Replicas = append(rows[h.Shard].Replicas, api.VerifiedReplica{
				Node: v.peers.Name(r.node), Hash: h.Hash, Keys: int64(h.Keys), Lanes: int64(h.Lanes),
			})
		}
	}
	for _, row := range rows {
		row.OK = len(row.Replicas) == answered
		for _, r := range row.Replicas {
			row.OK = row.OK && r.Hash == row.Replicas[0].Hash
		}
		shards = append(shards, *row)
	}
	return shards, silent
}

// holders lists the nodes that should hold a replica of the group; where none of it
// answers, those that formed it. A group outside the config holds nothing that anybody
// needs: it may have been stopped for good.
func (v view) holders(gid shard.GID, config shard.Config) (list []*pinned) {
	b, _ := best(v.replicas(gid))
	for _, s := range b.Servers {
		list = append(list, &pinned{node: shard.NodeOf(s.ID)})
	}
	if len(list) > 0 {
		return list
	}
	if _, in := config.Groups[gid]; !in {
		return nil
	}
	for _, id := range v.peers.Registry().Groups[gid].Servers {
		list = append(list, &pinned{node: shard.NodeOf(id)})
	}
	return list
}

// each calls fn for every replica side by side.
func (v view) each(replicas []*pinned, fn func(*pinned)) {
	var wg sync.WaitGroup
	for _, r := range replicas {
		wg.Go(func() { fn(r) })
	}
	wg.Wait()
}
