package group

import (
	"context"
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wake"
	"shardkv/migrate"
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

	dbs *[kv.Databases]machine.DBTally // of the keys that were seen; nil if all were in database 0
}

func databasesOf(t machine.Tally) *[kv.Databases]machine.DBTally {
	if t.DBs[0].Keys == t.Keys {
		return nil
	}
	return new(t.DBs)
}

// Databases splits the count by database, in the proportions of the keys that were seen.
func (n Count) Databases() (dbs [kv.Databases]machine.DBTally) {
	if n.dbs == nil {
		dbs[0] = machine.DBTally{Keys: n.Keys, Expiring: n.Expiring, MeanExpiry: n.MeanExpiry}
		return dbs
	}
	var seen int64
	for _, db := range n.dbs {
		seen += db.Keys
	}
	for i, db := range n.dbs {
		dbs[i] = machine.DBTally{Keys: db.Keys * n.Keys / seen, Expiring: db.Expiring * n.Keys / seen, MeanExpiry: db.MeanExpiry}
	}
	return dbs
}

// Covers says whether the figures reflect all writes acknowledged before t, to within 20 %.
func (n Count) Covers(t time.Time) bool { return n.current || !n.taken.Before(t) }

// counts is kept by the leader in the background: a count walks its shard, so
// its price is limited and paid only for shards that changed.
type counts struct {
	mu      sync.Mutex
	byShard map[shard.ID]Count
	dirty   map[shard.ID]time.Time // of the newest write
	staled  time.Time              // of the newest change to unknown shards
	sampler sampler
}

// mark notes that shards were written to.
func (c *counts) mark(shards []shard.ID) {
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

// stale marks everything as not walked, keeping the figures until it is. A walk that is
// under way does not count.
func (c *counts) stale() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.staled = time.Now()
	for s, n := range c.byShard {
		n.when = time.Time{}
		c.byShard[s] = n
	}
}

// reset forgets all counts, which only a leader keeps up to date.
func (c *counts) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.staled = time.Now()
	clear(c.byShard)
}

// isCurrent says whether a shard is unchanged since it was counted. c.mu is held.
func (c *counts) isCurrent(s shard.ID, n Count) bool {
	return n.taken.After(c.dirty[s]) && n.taken.After(c.staled)
}

// get returns the newest count of that copy of a shard.
func (c *counts) get(s shard.ID, birth uint64) Count {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.byShard[s]; n.birth == birth {
		n.current = c.isCurrent(s, n)
		return n
	}
	return Count{}
}

// begin says whether that copy of a shard should be walked now; set follows.
func (c *counts) begin(s shard.ID, birth uint64) bool {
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
func (c *counts) set(s shard.ID, n Count) {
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
func (c *counts) estimate(s shard.ID, n Count) {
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

// count keeps the counts fresh until ctx ends.
func (g *Group) count(ctx context.Context) {
	g.counts.reset()
	defer g.counts.reset()
	for {
		busy := false
		for id := range g.published.Load().view.Shards() {
			s := shard.ID(id)
			h := g.published.Load().view.Shard(s)
			if !countable(h) || !g.counts.begin(s, h.Birth) {
				continue
			}
			busy = true
			if !g.countOne(ctx, s, h.Birth) {
				return
			}
		}
		if !busy && !sleep(ctx, wake.Together(countIdle)) {
			return
		}
	}
}

// countOne walks a copy of a shard, with a rest after each page; false once ctx has ended.
// The pages are of different moments: a write in between has the shard counted again.
func (g *Group) countOne(ctx context.Context, s shard.ID, birth uint64) bool {
	taken := time.Now()
	for t := (machine.Tally{}); t.Fraction < 1; {
		start := time.Now()
		if !g.countPage(s, birth, &t, countRows) {
			break
		}
		if t.Fraction == 1 {
			g.counts.set(s, Count{Keys: t.Keys, Bytes: t.Bytes, Expiring: t.Expiring, MeanExpiry: t.MeanExpiry, birth: birth, taken: taken, dbs: databasesOf(t)})
		}
		if !sleep(ctx, countRest*time.Since(start)) {
			break
		}
	}
	return ctx.Err() == nil
}

// countPage continues a tally; false if that copy of the shard cannot be read any more.
func (g *Group) countPage(s shard.ID, birth uint64, t *machine.Tally, rows int) bool {
	v, p, err := g.view()
	if err != nil {
		return false
	}
	defer v.Close()
	if h := p.view.Shard(s); !countable(h) || h.Birth != birth {
		return false
	}
	p.view.Count(v, s, t, rows, countBytes)
	g.counts.sampler.observe(s, t.Largest)
	return g.check(v.Err()) == nil
}

// Count returns an estimate of what this copy of the shard holds, frozen ones
// included; exact once it has been quiet for a while.
func (g *Group) Count(s shard.ID) Count {
	h := g.published.Load().view.Shard(s)
	if h.Status == migrate.Absent {
		return Count{}
	}
	return g.counts.get(s, h.Birth)
}

// States counts the shards by status.
func (g *Group) States() (n [migrate.Statuses]int) {
	view := g.published.Load().view
	for id := range view.Shards() {
		n[view.Shard(shard.ID(id)).Status]++
	}
	return n
}

// sleep waits for d; false if ctx ended before.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
