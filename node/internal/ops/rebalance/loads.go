package rebalance

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/planner"
)

const (
	// measureEvery is short beside the minutes for which load must stay uneven.
	measureEvery   = 15 * time.Second
	measureTimeout = 2 * time.Second
)

// loads is the last measurement of the shards.
type loads struct {
	shards []planner.Load // never changed
	at     time.Time
}

// measure renews old loads. A shard keeps its last size while no leader has counted it,
// as during a move.
func (s *Service) measure(ctx context.Context, last loads) loads {
	t := s.cfg.Peers.Table()
	if time.Since(last.at) < measureEvery || t.Config.Num == 0 {
		return last
	}
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	shards := make([]planner.Load, len(t.Config.Owners))
	copy(shards, last.shards)
	var wg sync.WaitGroup
	for gid := range t.Config.Groups {
		wg.Go(func() {
			report, _ := s.cfg.Peers.SizesOf(ctx, t.Leaders[gid], gid) // empty if the leader does not answer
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
	return loads{shards, time.Now()}
}
