package eviction

import (
	"sync"

	"shardkv/internal/cache"
)

// table is a cache.Recency that is safe for concurrent use.
type table struct {
	mu      sync.Mutex
	recency cache.Recency
}

func (t *table) Touch(hash uint64, at int64) (before int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.recency.Touch(hash, at)
}

func (t *table) LastUse(hash uint64) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.recency.LastUse(hash)
}

func (t *table) Recount(keys int64) (bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.recency.Recount(keys)
}

func (t *table) Fit(fraction float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recency.Fit(fraction)
}

func (t *table) Page(c cache.Cursor) cache.Page {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.recency.Page(c)
}
