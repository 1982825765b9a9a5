package eviction

import (
	"slices"
	"sync"

	"shardkv/internal/shard"
)

// pendingShards are those whose records are being fetched. Their keys would seem the oldest, so
// none of them is evicted. The zero value is ready.
type pendingShards struct {
	mu      sync.Mutex
	fetches map[shard.ID]int
}

func (p *pendingShards) add(shards []shard.ID, fetches int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fetches == nil {
		p.fetches = map[shard.ID]int{}
	}
	for _, s := range shards {
		p.fetches[s] += fetches
	}
}

func (p *pendingShards) has(s shard.ID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.fetches[s] > 0
}

// leaveOut returns the counts with 0 for the pending shards.
func (p *pendingShards) leaveOut(keysByShard []int64) []int64 {
	counts := slices.Clone(keysByShard)
	for s, keys := range counts {
		if keys > 0 && p.has(shard.ID(s)) {
			counts[s] = 0
		}
	}
	return counts
}

// holdMost says whether most keys are in pending shards. Eviction could then empty the other shards.
func (p *pendingShards) holdMost(keysByShard []int64) bool {
	var all, ready int64
	for s, keys := range p.leaveOut(keysByShard) {
		all += keysByShard[s]
		ready += keys
	}
	return 2*ready < all
}
