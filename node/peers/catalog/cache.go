package catalog

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"shardkv/internal/base/durable"
	"shardkv/internal/base/failpoint"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// MaxCached is how many configs stay in memory, for groups that are behind.
const MaxCached = 64

// Cache caches the ctrler's history. It is safe for concurrent use.
type Cache struct {
	saving sync.Mutex
	mu     sync.Mutex
	newest shard.Config
	cached map[uint64]shard.Config
}

// Newest returns the newest config that was adopted.
func (cache *Cache) Newest() shard.Config {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	return cache.newest
}

// Adopt makes c the newest config, and reports false if it is not newer.
func (cache *Cache) Adopt(c shard.Config) bool {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if c.Num <= cache.newest.Num {
		return false
	}
	cache.newest = c
	cache.add(c)
	return true
}

// Add caches configs, and evicts those with the lowest numbers.
func (cache *Cache) Add(list []shard.Config) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	for _, c := range list {
		cache.add(c)
	}
}

func (cache *Cache) add(c shard.Config) {
	if cache.cached == nil {
		cache.cached = map[uint64]shard.Config{}
	} else if len(cache.cached) >= MaxCached {
		delete(cache.cached, slices.Min(slices.Collect(maps.Keys(cache.cached))))
	}
	cache.cached[c.Num] = c
}

// Get returns a cached config.
func (cache *Cache) Get(num uint64) (shard.Config, bool) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	c, ok := cache.cached[num]
	return c, ok
}

// All returns the cached configs, in no order.
func (cache *Cache) All() []shard.Config {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	return slices.Collect(maps.Values(cache.cached))
}

// Rewind forgets the configs above a number.
func (cache *Cache) Rewind(keep uint64) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	maps.DeleteFunc(cache.cached, func(num uint64, _ shard.Config) bool { return num > keep })
	if cache.newest.Num > keep {
		cache.newest = cache.cached[keep]
	}
}

// Load adopts the config that Save wrote, so that a node can route before it has met
// another. It ignores a missing file, and a config with another number of shards.
func (cache *Cache) Load(file string, shards int) error {
	b, err := durable.ReadSealed(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	r := wire.NewReader(b)
	if c := shard.ReadConfig(r); r.Close() == nil && len(c.Owners) == shards {
		cache.Adopt(c)
	}
	return r.Err()
}

// Save writes the newest config to a file.
func (cache *Cache) Save(file string) error {
	cache.saving.Lock()
	defer cache.saving.Unlock()
	failpoint.Hit("peers.config.before")
	err := durable.WriteSealed(file, cache.Newest().Append(nil))
	failpoint.Hit("peers.config.after")
	return err
}
