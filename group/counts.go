package group

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wake"
	"shardkv/migrate"
)

const (
	// countPage is how many keys are counted between two rests. With one processor clients
	// wait for a page.
	countPage = 1000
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

// Count is what a shard holds, as it was when it was last walked.
type Count struct {
	Keys, Bytes int64
	birth       uint64    // of the copy that was walked
	when        time.Time // the walk began; zero: it does not count any more
}

// counts is kept by the leader in the background: a count walks its shard, so
// its price is limited and paid only for shards that changed.
type counts struct {
	mu      sync.Mutex
	byShard map[shard.ID]Count
	dirty   map[shard.ID]time.Time // of the newest write since the last walk began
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
	for s, n := range c.byShard {
		n.when = time.Time{}
		c.byShard[s] = n
	}
}

// get returns the newest count of that copy of a shard.
func (c *counts) get(s shard.ID, birth uint64) Count {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.byShard[s]; n.birth == birth {
		return n
	}
	return Count{}
}

// begin says whether that copy of a shard should be walked now; set follows.
func (c *counts) begin(s shard.ID, birth uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.byShard[s]
	written, dirty := c.dirty[s]
	again := countAgain
	if time.Since(written) < countAgain {
		again = max(again, time.Duration(last.Keys)*countPerKey)
	}
	due := last.when.IsZero() || last.birth != birth || dirty && time.Since(last.when) >= again
	if due {
		delete(c.dirty, s)
		if c.byShard == nil {
			c.byShard = make(map[shard.ID]Count)
		}
		last.when = time.Now()
		c.byShard[s] = last
	}
	return due
}

func (c *counts) set(s shard.ID, n Count) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n.when = c.byShard[s].when
	c.byShard[s] = n
}

// count keeps the counts of served shards fresh until ctx ends.
func (g *Group) count(ctx context.Context) {
	g.counts.stale()
	for {
		busy := false
		for id := range g.published.Load().view.Shards() {
			s := shard.ID(id)
			h := g.published.Load().view.Shard(s)
			if !h.Status.Serves() || !g.counts.begin(s, h.Birth) {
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
	n := Count{birth: birth}
	for position, done := uint64(0), false; !done; {
		start := time.Now()
		v, p, err := g.view()
		if err != nil {
			break
		}
		position, done = p.view.Walk(v, s, position, countPage, func(key []byte, val kv.Value) {
			n.Keys++
			n.Bytes += int64(len(key) + len(val.Data))
		})
		v.Close()
		if h := p.view.Shard(s); g.check(v.Err()) != nil || !h.Status.Serves() || h.Birth != birth {
			break
		}
		if done {
			g.counts.set(s, n)
		}
		if !sleep(ctx, countRest*time.Since(start)) {
			break
		}
	}
	return ctx.Err() == nil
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
