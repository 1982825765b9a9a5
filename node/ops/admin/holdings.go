package admin

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/peers/inspect"
	"shardkv/node/peers/topology"
)

// heldShards is what one node's replica of a group holds.
type heldShards struct {
	node string
	inspect.ShardReport
}

// holdings is what the replicas that answered hold. Each group's leader comes first,
// or else the replica with the newest config.
type holdings map[shard.GID][]heldShards

// gatherShards asks every replica for its shards and their sizes.
func (a *Service) gatherShards(ctx context.Context) holdings {
	return askReplicas(ctx, hostsOf(a.peers.Table()), a.peers.SizesOf, false)
}

// hostsOf lists, by group, the nodes that may hold a replica. Their reports alone would
// miss one that has just opened, so their roles and the news of leaders count too.
func hostsOf(t *topology.Table) map[shard.GID][]string {
	hosts := map[shard.GID][]string{}
	add := func(gid shard.GID, node string) {
		if gid != 0 && t.Nodes[node].Live() && !slices.Contains(hosts[gid], node) {
			hosts[gid] = append(hosts[gid], node)
		}
	}
	for node, n := range t.Nodes {
		for _, gid := range n.Groups {
			add(gid, node)
		}
		for _, r := range n.Report.Replicas {
			add(r.GID, node)
		}
	}
	for gid, node := range t.Leaders {
		add(gid, node)
	}
	return hosts
}

// askReplicas asks all replicas in parallel. With untilLeader it stops waiting for a
// group once its leader has answered.
func askReplicas(ctx context.Context, hosts map[shard.GID][]string, ask func(context.Context, string, shard.GID) (inspect.ShardReport, error), untilLeader bool) holdings {
	var mu sync.Mutex
	var wg sync.WaitGroup
	held := holdings{}
	for gid, nodes := range hosts {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		for _, node := range nodes {
			wg.Go(func() {
				r, err := ask(ctx, node, gid)
				if err != nil {
					return
				}
				if untilLeader && r.Leading {
					cancel()
				}
				mu.Lock()
				defer mu.Unlock()
				held[gid] = append(held[gid], heldShards{node, r})
			})
		}
	}
	wg.Wait()
	rank := map[bool]int{true: -1}
	for _, list := range held {
		slices.SortFunc(list, func(a, b heldShards) int {
			return cmp.Or(rank[a.Leading]-rank[b.Leading], cmp.Compare(b.Config, a.Config), cmp.Compare(a.node, b.node))
		})
	}
	return held
}

// led says whether the group's leader answered.
func (held holdings) led(gid shard.GID) bool { return len(held[gid]) > 0 && held[gid][0].Leading }

// configNum returns the newest config that any group has applied.
func (held holdings) configNum() (num uint64) {
	for _, list := range held {
		num = max(num, list[0].Config)
	}
	return num
}

// at returns a group's copy of a shard; it is Absent if none is known.
func (held holdings) at(gid shard.GID, s shard.ID) inspect.Shard {
	if list := held[gid]; len(list) > 0 {
		if i, ok := slices.BinarySearchFunc(list[0].Shards, s, func(h inspect.Shard, s shard.ID) int { return cmp.Compare(h.Shard, s) }); ok {
			return list[0].Shards[i]
		}
	}
	return inspect.Shard{}
}

// size returns the copy whose size a shard adds to a group. A moving shard counts at
// its donor while that serves it, and at its new owner from then on.
func (held holdings) size(gid shard.GID, s shard.ID) inspect.Shard {
	h := held.at(gid, s)
	if !held.led(gid) || h.Status.Serves() {
		return h
	}
	if h.Status == migrate.BePulling && h.Peer == 0 {
		return inspect.Shard{} // Frozen by a recovery: the ctrler has yet to say whose copy counts.
	}
	if donor := held.at(h.Peer, s); h.Status == migrate.Pulling && !(held.led(h.Peer) && donor.Status.Serves()) {
		return donor
	}
	return inspect.Shard{SizeKnown: true}
}

// outages returns the shards that no group can serve, each with the leaderless group
// that it waits for; 0 if that is unknown. That need not be its owner: groups apply
// configs in order, so the data may be several owners behind.
func (held holdings) outages(ctx context.Context, newest shard.Config, configOf func(context.Context, uint64) (shard.Config, error)) map[shard.ID]shard.GID {
	served := map[shard.ID]bool{}
	for _, list := range held {
		for _, h := range list[0].Shards {
			served[h.Shard] = served[h.Shard] || list[0].Leading && h.Status.Serves()
		}
	}
	history := map[uint64][]shard.GID{} // owners by config; nil if it cannot be fetched
	out := map[shard.ID]shard.GID{}
	for id, gid := range newest.Owners {
		for s, num := shard.ID(id), newest.Num; !served[s] && gid != 0; {
			if h := held.at(gid, s); !held.led(gid) || h.Status == migrate.BePulling && h.Peer == 0 { // or frozen by a recovery
				out[s] = gid
				break
			}
			if h := held.at(gid, s); held[gid][0].Config >= num {
				if h.Status != migrate.Pulling || h.Num > num {
					break // it is in transit between groups with leaders
				}
				gid, num = h.Peer, h.Num-1
				continue
			}
			num--
			if _, asked := history[num]; !asked {
				config, _ := configOf(ctx, num)
				history[num] = config.Owners
			}
			if history[num] == nil {
				out[s] = 0
				break
			}
			gid = history[num][s]
		}
	}
	return out
}
