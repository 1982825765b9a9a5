package peers

import (
	"context"
	"maps"
	"slices"
	"time"

	"shardkv/group"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/node/peers/peercall"
	"shardkv/node/peers/topology"
)

// Followers returns how many followers of every group have logged the writes that were
// acknowledged before the call. It returns as soon as those are want, or when ctx ends.
func (p *Peers) Followers(ctx context.Context, want int) int {
	counts, points := p.majorities(), map[shard.GID]group.Point{}
	for pause := 25 * time.Millisecond; ctx.Err() == nil; pause = min(2*pause, time.Second) {
		behind := map[shard.GID]group.Point{}
		for gid, n := range counts {
			if n >= want {
				continue
			}
			if _, known := points[gid]; !known {
				point, err := p.reader.Point(gid)
				if err != nil {
					continue
				}
				points[gid] = point
			}
			behind[gid] = points[gid]
		}
		for gid, replicas := range p.countReached(ctx, behind) {
			counts[gid] = max(counts[gid], replicas-1)
		}
		if len(counts) == 0 || least(counts) >= want {
			break
		}
		wake.Sleep(ctx, pause)
	}
	return least(counts)
}

func least(counts map[shard.GID]int) int {
	if len(counts) == 0 {
		return 0
	}
	return slices.Min(slices.Collect(maps.Values(counts)))
}

// majorities returns how many followers a commit needs in each group that owns shards.
func (p *Peers) majorities() map[shard.GID]int {
	t, counts := p.Table(), map[shard.GID]int{}
	for _, gid := range t.Config.Owners {
		counts[gid] = 0
	}
	delete(counts, 0)
	for gid := range counts {
		for _, h := range t.Holders[gid] {
			if h.Node != t.Leaders[gid] {
				continue
			}
			voters := 0
			for _, s := range h.Servers {
				if s.Voter {
					voters++
				}
			}
			counts[gid] = voters / 2
		}
	}
	return counts
}

// reportTimeout keeps a silent node from holding up the others' news.
const reportTimeout = 500 * time.Millisecond

// countReached asks the nodes of some groups, and counts the replicas that have committed a point.
func (p *Peers) countReached(ctx context.Context, points map[shard.GID]group.Point) map[shard.GID]int {
	t, counts := p.Table(), map[shard.GID]int{}
	var nodes []string
	for gid := range points {
		nodes = append(nodes, topology.Holding(t, gid)...)
	}
	slices.Sort(nodes)
	// The client's timeout must not end a call, since a failed one makes the node a suspect.
	asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportTimeout)
	defer cancel()
	for _, report := range peercall.Gather(asking, slices.Compact(nodes), p.NodeReport) {
		for _, r := range report.Replicas {
			if point, ok := points[r.GID]; ok && r.Epoch == point.Epoch && r.Commit >= point.Index {
				counts[r.GID]++
			}
		}
	}
	return counts
}
