package traffic

import (
	"context"
	"hash/maphash"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
)

const (
	// window is the number of one-second intervals behind a rate, the open one included.
	window = 4
	// sampleBudget is the number of samples after which an interval halves its
	// sampling rate. A key with 5 % of the accesses gets 50 to 100 of them.
	sampleBudget = 2048
)

// Tracker counts the traffic of one node's clients. It implements router.Traffic.
type Tracker struct {
	spread bool
	owners func() []shard.GID
	seed   maphash.Seed

	shards  []struct{ reads, writes atomic.Uint32 } // of the open interval
	latency [latencyBuckets]atomic.Uint32           // of the open interval
	period  atomic.Uint32                           // one access in so many is sampled; a power of two
	hot     atomic.Pointer[[]key]                   // whose reads are spread

	mu        sync.Mutex
	intervals [window]interval // newest first
	history   []second         // newest first
	hour      hourHistory
}

// NewTracker returns a tracker for so many shards. owners gives the newest config's.
// Without spread, Record calls no read hot.
func NewTracker(shards int, spread bool, owners func() []shard.GID) *Tracker {
	t := &Tracker{spread: spread, owners: owners, seed: maphash.MakeSeed(), shards: make([]struct{ reads, writes atomic.Uint32 }, shards)}
	t.period.Store(1)
	t.hot.Store(new([]key))
	now := time.Now()
	for i := range t.intervals {
		t.intervals[i] = interval{start: now, keys: map[keyHash]sampled{}}
	}
	return t
}

// Record counts one access, and says whether it is a read that should be spread.
// Only a sampled access takes a lock.
func (t *Tracker) Record(id shard.ID, db uint8, name []byte, write bool) (hot bool) {
	if period := t.period.Load(); rand.Uint32()&(period-1) == 0 {
		t.sample(keyHash{maphash.Bytes(t.seed, name), id, db}, name, write, period)
	}
	if write {
		t.shards[id].writes.Add(1)
		return false
	}
	t.shards[id].reads.Add(1)
	for _, k := range *t.hot.Load() {
		if k.Shard == id && k.DB == db && k.Name == string(name) {
			return true
		}
	}
	return false
}

func (t *Tracker) sample(h keyHash, name []byte, write bool, weight uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	open := &t.intervals[0]
	open.add(h, name, write, weight)
	if open.samples%sampleBudget == 0 {
		t.period.Store(2 * t.period.Load())
	}
}

// Observe records the latency of commands that were executed together.
func (t *Tracker) Observe(commands int, took time.Duration) {
	t.latency[latencyBucket(took)].Add(uint32(commands))
}

// Run closes an interval on each full second until ctx ends, so that the
// histories of nodes with equal clocks line up.
func (t *Tracker) Run(ctx context.Context) {
	for wake.Sleep(ctx, time.Until(time.Now().Round(time.Second).Add(time.Second))) {
		t.rotate(time.Now())
	}
}

// rotate closes the open interval and reuses the memory of the oldest for the next.
func (t *Tracker) rotate(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	open := &t.intervals[0]
	var total counts
	for id := range t.shards {
		if s := &t.shards[id]; s.reads.Load()|s.writes.Load() != 0 {
			c := counts{float64(s.reads.Swap(0)), float64(s.writes.Swap(0))}
			open.shards = append(open.shards, shardCounts{shard.ID(id), c})
			total = total.plus(c)
		}
	}
	seconds := now.Sub(open.start).Seconds()
	if t.spread {
		hot := open.hotKeys(t.owners(), seconds)
		t.hot.Store(&hot)
	}
	t.remember(now, total, seconds)

	period := uint32(1)
	for total.sum()/seconds > float64(period)*sampleBudget {
		period *= 2
	}
	t.period.Store(period)
	next := t.intervals[window-1].reset(now)
	copy(t.intervals[1:], t.intervals[:])
	t.intervals[0] = next
}
