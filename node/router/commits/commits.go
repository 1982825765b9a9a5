// Package commits samples the keys of a node's transactions and wide batches, so that the planner
// can learn which shards commit together. No command's outcome depends on it.
package commits

import (
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/ctrler/planner/affinity"
	"shardkv/internal/shard"
)

const (
	sampleSize = 2048 // commits between two reports
	maxKeys    = 32   // of one commit; a larger one is ignored, since moving some of its shards would not help it
)

var seed = maphash.MakeSeed()

// Sampler keeps a reservoir sample of the commits since its last report. The zero value is ready,
// and samples nothing until the first report is asked for.
type Sampler struct {
	open   atomic.Pointer[reservoir]
	totals atomic.Pointer[func() Totals]

	mu     sync.Mutex
	finder affinity.Finder
}

// Totals counts a node's writes since its start. Commands that take effect together count once.
type Totals struct {
	Writes   int64
	Spanning int64 // those that took two phases
}

// TakeTotalsFrom names the source of Totals.
func (s *Sampler) TakeTotalsFrom(source func() Totals) { s.totals.Store(&source) }

// Totals returns zero until there is a source.
func (s *Sampler) Totals() Totals {
	if source := s.totals.Load(); source != nil {
		return (*source)()
	}
	return Totals{}
}

type reservoir struct {
	start   time.Time
	offered atomic.Uint64

	mu      sync.Mutex
	commits [sampleSize][]affinity.Key
}

// Commit collects the keys of one sampled commit.
type Commit struct {
	reservoir *reservoir
	place     uint64
	shards    shard.Map
	keys      []affinity.Key
}

// Begin counts a commit. It returns nil, without a lock or an allocation, unless the commit is sampled.
func (s *Sampler) Begin(shards shard.Map) *Commit {
	r := s.open.Load()
	if r == nil {
		return nil
	}
	place := r.offered.Add(1) - 1
	if place >= sampleSize {
		place = rand.Uint64N(place + 1)
	}
	if place >= sampleSize {
		return nil
	}
	return &Commit{r, place, shards, make([]affinity.Key, 0, maxKeys/4)}
}

// Add notes a key that the commit reads or writes.
func (c *Commit) Add(key []byte) {
	if len(c.keys) > maxKeys {
		return
	}
	hash := uint32(maphash.Bytes(seed, key))
	if !slices.ContainsFunc(c.keys, func(k affinity.Key) bool { return k.Hash == hash }) {
		c.keys = append(c.keys, affinity.Key{Shard: c.shards.Of(key), Hash: hash})
	}
}

// End puts the commit into the sample. One within a shard says nothing about where its keys belong.
func (c *Commit) End() {
	if len(c.keys) > maxKeys || !slices.ContainsFunc(c.keys, func(k affinity.Key) bool { return k.Shard != c.keys[0].Shard }) {
		c.keys = nil
	}
	c.reservoir.mu.Lock()
	defer c.reservoir.mu.Unlock()
	c.reservoir.commits[c.place] = c.keys
}

// Report returns the links among the commits since the last report, and begins a new sample.
func (s *Sampler) Report(now time.Time) []affinity.Link {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.open.Swap(&reservoir{start: now})
	if r == nil {
		return nil
	}
	return s.finder.Links(r.sample(now))
}

func (r *reservoir) sample(now time.Time) affinity.Sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	offered := r.offered.Load()
	seconds := max(now.Sub(r.start).Seconds(), 1)
	return affinity.Sample{Commits: slices.Clone(r.commits[:min(offered, sampleSize)]), Rate: float64(offered) / seconds}
}
