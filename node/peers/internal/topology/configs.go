package topology

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"shardkv/internal/durable"
	"shardkv/internal/failpoint"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// MaxCached is how many configs stay in memory, for groups that are behind.
const MaxCached = 64

// Configs caches the ctrler's history. It is safe for concurrent use.
type Configs struct {
	saving sync.Mutex
	mu     sync.Mutex
	newest shard.Config
	cached map[uint64]shard.Config
}

// Newest returns the newest config that was adopted.
func (cs *Configs) Newest() shard.Config {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.newest
}

// Adopt makes c the newest config, and reports false if it is not newer.
func (cs *Configs) Adopt(c shard.Config) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c.Num <= cs.newest.Num {
		return false
	}
	cs.newest = c
	cs.add(c)
	return true
}

// Add caches configs, and evicts those with the lowest numbers.
func (cs *Configs) Add(list []shard.Config) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range list {
		cs.add(c)
	}
}

func (cs *Configs) add(c shard.Config) {
	if cs.cached == nil {
		cs.cached = map[uint64]shard.Config{}
	} else if len(cs.cached) >= MaxCached {
		delete(cs.cached, slices.Min(slices.Collect(maps.Keys(cs.cached))))
	}
	cs.cached[c.Num] = c
}

// Get returns a cached config.
func (cs *Configs) Get(num uint64) (shard.Config, bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c, ok := cs.cached[num]
	return c, ok
}

// All returns the cached configs, in no order.
func (cs *Configs) All() []shard.Config {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.Collect(maps.Values(cs.cached))
}

// Rewind forgets the configs above a number.
func (cs *Configs) Rewind(keep uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	maps.DeleteFunc(cs.cached, func(num uint64, _ shard.Config) bool { return num > keep })
	if cs.newest.Num > keep {
		cs.newest = cs.cached[keep]
	}
}

// Load adopts the config that Save wrote, so that a node can route before it has met
// another. It ignores a missing file, and a config with another number of shards.
func (cs *Configs) Load(file string, shards int) error {
	b, err := durable.ReadSealed(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	r := wire.NewReader(b)
	if c := shard.ReadConfig(r); r.Close() == nil && len(c.Owners) == shards {
		cs.Adopt(c)
	}
	return r.Err()
}

// Save writes the newest config to a file.
func (cs *Configs) Save(file string) error {
	cs.saving.Lock()
	defer cs.saving.Unlock()
	failpoint.Hit("peers.config.before")
	err := durable.WriteSealed(file, cs.Newest().Append(nil))
	failpoint.Hit("peers.config.after")
	return err
}
