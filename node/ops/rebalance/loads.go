package rebalance

import (
	"context"
	"sync"
	"time"

	"shardkv/ctrler/planner"
	"shardkv/internal/shard"
	"shardkv/node/peers/topology"
)

const (
	// measureEvery is short beside the minutes for which load must stay uneven.
	measureEvery   = 15 * time.Second
	measureTimeout = 2 * time.Second
)

// loads is the last measurement of the shards.
type loads struct {
	shards []planner.Load      // never changed
	stored map[shard.GID]int64 // what the groups take on their leaders' disks, as far as known
	sized  map[shard.GID]bool  // the groups whose leaders have answered in this term; never changed
	owners []shard.GID         // by shard, at that time
	at     time.Time
}

// storedBy returns what a group takes on disk; 0 if unknown. Shards that it has gained since the
// measurement count with the size of their rows.
func (l loads) storedBy(gid shard.GID, owners []shard.GID) int64 {
	bytes := l.stored[gid]
	if bytes == 0 {
		return 0
	}
	for id, owner := range owners {
		if owner == gid && l.owners[id] != gid {
			bytes += l.shards[id].Bytes
		}
	}
	return bytes
}

// unsized returns a group that has a leader and whose shards would still count as empty; 0 if there is none.
func (l loads) unsized(t *topology.Table) shard.GID {
	for _, gid := range t.Config.GIDs() {
		if !l.sized[gid] && t.Nodes[t.Leaders[gid]].Answers {
			return gid
		}
	}
	return 0
}

// measure renews loads that are old or lack a group. A shard keeps its last size while no leader
// has counted it, as during a move.
func (s *Service) measure(ctx context.Context, last loads) loads {
	t := s.cfg.Peers.Table()
	if time.Since(last.at) < measureEvery && last.unsized(t) == 0 || t.Config.Num == 0 {
		return last
	}
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	shards := make([]planner.Load, len(t.Config.Owners))
	copy(shards, last.shards)
	stored := map[shard.GID]int64{}
	sized := map[shard.GID]bool{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for gid := range t.Config.Groups {
		wg.Go(func() {
			bytes, err := askLeader(ctx, s, gid, storedCall, gid)
			if err != nil {
				bytes = last.stored[gid]
			}
			mu.Lock()
			defer mu.Unlock()
			stored[gid] = bytes
		})
		wg.Go(func() {
			report, err := s.cfg.Peers.SizesOf(ctx, t.Leaders[gid], gid) // empty if the leader does not answer
			mu.Lock()
			defer mu.Unlock()
			sized[gid] = err == nil || last.sized[gid]
			for _, h := range report.Shards {
				if int(h.Shard) < len(shards) && t.Config.Owners[h.Shard] == gid && h.Status.Serves() && (h.SizeKnown || h.Bytes > 0) {
					shards[h.Shard].Bytes = h.Bytes
				}
			}
		})
	}
	rates := s.cfg.Traffic(ctx, false).Shards
	wg.Wait()
	for i, r := range rates[:min(len(rates), len(shards))] {
		shards[i].Traffic = float64(r.Sum())
	}
	return loads{shards, stored, sized, t.Config.Owners, time.Now()}
}

// StoredBytes returns what a group takes on its leader's disk.
func (s *Service) StoredBytes(ctx context.Context, gid shard.GID) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	return askLeader(ctx, s, gid, storedCall, gid)
}

func (s *Service) serveStored(_ context.Context, _ string, gid shard.GID) (int64, error) {
	g := s.cfg.Replicas.Group(gid)
	if g == nil {
		return 0, errNoLeader
	}
	return g.Size(), nil
}
