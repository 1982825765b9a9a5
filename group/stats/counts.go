// Package stats keeps a leader's figures: the sizes of its shards and the latencies of commands.
package stats

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/store"
)

const (
	// countRows and countBytes bound what is counted between two rests.
	countRows  = 1000
	countBytes = 4 << 20
	// countRest makes counting take at most 1/(1+countRest) of a core.
	countRest = 24
	// countAgain is how soon a shard that changes is counted again.
	countAgain = 10 * time.Second
	// countPerKey puts that off for a large shard that is still being written to, whose
	// count is out of date at once: one of 20,000 keys is counted every 100 s.
	countPerKey = 5 * time.Millisecond
	// countIdle is how often shards are looked at for change.
	countIdle = time.Second
)

// Count is what a shard held when it was last walked or sampled.
type Count struct {
	Keys, Bytes int64
	Expiring    int64     // keys with an expiry time
	MeanExpiry  int64     // of those, ms since the Unix epoch
	birth       uint64    // of the copy that was counted
	when        time.Time // the newest walk began; zero: another one is due
	taken       time.Time // the figures include all writes before it; zero: they are a guess
	current     bool      // nothing was written since taken
	walked      bool      // this leader has seen every key of the copy

	// dbs splits the keys that were seen, and is nil if all were in database 0. The pointer keeps Count comparable.
	dbs *map[int]machine.DBTally
}

func databasesOf(t machine.Tally) *map[int]machine.DBTally {
	if t.DBs[0].Keys == t.Keys {
		return nil
	}
	return new(t.Used())
}

// Used splits the count by the databases' numbers, in the proportions of the keys that were seen.
func (n Count) Used() map[int]machine.DBTally {
	if n.dbs == nil {
		return map[int]machine.DBTally{0: {Keys: n.Keys, Expiring: n.Expiring, MeanExpiry: n.MeanExpiry}}
	}
	var seen int64
	for _, db := range *n.dbs {
		seen += db.Keys
	}
	used := map[int]machine.DBTally{}
	for number, db := range *n.dbs {
		used[number] = machine.DBTally{Keys: db.Keys * n.Keys / seen, Expiring: db.Expiring * n.Keys / seen, MeanExpiry: db.MeanExpiry}
	}
	return used
}

// Counted says whether the copy has been walked or sampled at all.
func (n Count) Counted() bool { return n.birth != 0 }

// Covers says whether the figures reflect all writes acknowledged before t, to within 20 %.
func (n Count) Covers(t time.Time) bool { return n.current || !n.taken.Before(t) }

// Source is the replica whose shards are counted.
type Source interface {
	// View returns the published state.
	View() *machine.View
	// Read calls fn with the published state and its rows.
	Read(fn func(*machine.View, *store.View)) error
}

// Counts is kept by the leader in the background: a count walks its shard, so
// its price is limited and paid only for shards that changed.
type Counts struct {
	Source Source

	mu      sync.Mutex
	byShard map[shard.ID]Count
	dirty   map[shard.ID]time.Time // of the newest write
	staled  time.Time              // of the last reset
	sampler sampler

	inherited map[shard.ID]machine.CopyTally // of the shards that are being pulled; mu guards it

	changed [shard.MaxShards]atomic.Uint64 // the last log index that wrote or deleted a key
}

// Mark notes that shards were written to.
func (c *Counts) Mark(shards []shard.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dirty == nil {
		c.dirty = make(map[shard.ID]time.Time)
	}
	now := time.Now()
	for _, s := range shards {
		c.dirty[s] = now
	}
}

// MarkChanged is Mark for those of so many shards whose keys have changed after a log index.
func (c *Counts) MarkChanged(shards int, index uint64) {
	var changed []shard.ID
	for s := range shard.ID(shards) {
		if c.changed[s].Load() > index {
			changed = append(changed, s)
		}
	}
	c.Mark(changed)
}

// reset forgets all counts, which only a leader keeps up to date.
func (c *Counts) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.staled = time.Now()
	clear(c.byShard)
}

// isCurrent says whether a shard is unchanged since it was counted. c.mu is held.
func (c *Counts) isCurrent(s shard.ID, n Count) bool {
	return n.taken.After(c.dirty[s]) && n.taken.After(c.staled)
}

// get returns the newest count of that copy of a shard.
func (c *Counts) get(s shard.ID, birth uint64) Count {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.byShard[s]; n.birth == birth {
		n.current = c.isCurrent(s, n)
		return n
	}
	return Count{}
}

// begin says whether that copy of a shard should be walked now; set follows.
func (c *Counts) begin(s shard.ID, birth uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.byShard[s]
	written := c.dirty[s]
	dirty := !written.Before(last.when)
	again := countAgain
	if time.Since(written) < countAgain {
		again = max(again, time.Duration(last.Keys)*countPerKey)
	}
	due := last.when.IsZero() || last.birth != birth || dirty && time.Since(last.when) >= again
	if due {
		if c.byShard == nil {
			c.byShard = make(map[shard.ID]Count)
		}
		last.when = time.Now()
		c.byShard[s] = last
	}
	return due
}

// set records the result of a walk, unless writes and a sample have overtaken it.
func (c *Counts) set(s shard.ID, n Count) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.byShard[s]
	if last.birth == n.birth && last.taken.After(n.taken) && !c.isCurrent(s, n) {
		n = last
	}
	n.when, n.walked = last.when, true
	c.byShard[s] = n
}

// estimate records the result of a sample, unless a walk has found the exact figures.
func (c *Counts) estimate(s shard.ID, n Count) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.byShard[s]; last.birth == n.birth {
		if c.isCurrent(s, last) {
			return
		}
		n.when, n.walked = last.when, n.walked || last.walked
	}
	if c.byShard == nil {
		c.byShard = make(map[shard.ID]Count)
	}
	c.byShard[s] = n
}

// countable says whether the group has a complete copy of a shard.
func countable(h migrate.Shard) bool { return h.Status.Serves() || h.Status == migrate.BePulling }

// Run keeps the counts fresh until ctx ends.
func (c *Counts) Run(ctx context.Context) {
	c.reset()
	defer c.reset()
	for {
		busy := false
		for id := range c.Source.View().Shards() {
			s := shard.ID(id)
			h := c.Source.View().Shard(s)
			if !countable(h) || !c.begin(s, h.Birth) {
				continue
			}
			busy = true
			if !c.countOne(ctx, s, h.Birth) {
				return
			}
		}
		if !busy && !wake.Sleep(ctx, wake.Together(countIdle)) {
			return
		}
	}
}

// countOne walks a copy of a shard, with a rest after each page; false once ctx has ended.
// The pages are of different moments: a write in between has the shard counted again.
func (c *Counts) countOne(ctx context.Context, s shard.ID, birth uint64) bool {
	taken := time.Now()
	for t := (machine.Tally{}); t.Fraction < 1; {
		start := time.Now()
		if !c.countPage(s, birth, &t, countRows) {
			break
		}
		if t.Fraction == 1 {
			c.set(s, Count{Keys: t.Keys, Bytes: t.Bytes, Expiring: t.Expiring, MeanExpiry: t.MeanExpiry, birth: birth, taken: taken, dbs: databasesOf(t)})
		}
		if !wake.Sleep(ctx, countRest*time.Since(start)) {
			break
		}
	}
	return ctx.Err() == nil
}

// countPage continues a tally; false if that copy of the shard cannot be read any more.
func (c *Counts) countPage(s shard.ID, birth uint64, t *machine.Tally, rows int) (ok bool) {
	err := c.Source.Read(func(view *machine.View, r *store.View) {
		if h := view.Shard(s); countable(h) && h.Birth == birth {
			view.Count(r, s, t, rows, countBytes)
			c.sampler.observe(s, t.Largest)
			ok = true
		}
	})
	return ok && err == nil
}

// Of returns the newest count of the replica's copy of a shard.
func (c *Counts) Of(s shard.ID) Count {
	h := c.Source.View().Shard(s)
	if h.Status == migrate.Absent {
		return Count{}
	}
	return c.get(s, h.Birth)
}
