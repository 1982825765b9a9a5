package stats

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/store"
)

const (
	// sampleKeys keys of equal size give a standard error of 5 %.
	sampleKeys = 400
	// sampleMin is the smallest sample that is a better guess than an outdated count.
	sampleMin = 16
	// sampleTimeout is how long one caller waits for samples.
	sampleTimeout = 500 * time.Millisecond
	// sampleBurst is how much time sampling may use at once. In the long run it gets
	// the same share of a core as counting, however often status is polled.
	sampleBurst = 2 * time.Second
)

// sampler is the state of Recount.
type sampler struct {
	mu     sync.Mutex // held while sampling
	repaid time.Time  // when the time spent so far is earned back

	// largest is the size of each shard's largest key that was written or counted here.
	// A sample alone could miss a few large values that hold most of the bytes.
	largest [shard.MaxShards]atomic.Int32
}

func (p *sampler) observe(s shard.ID, size int64) {
	for l := &p.largest[s]; ; {
		if old := l.Load(); int32(size) <= old || l.CompareAndSwap(old, int32(size)) {
			return
		}
	}
}

// observedTx notes which shards an entry changes, and the size of each written key.
type observedTx struct {
	*store.Batch
	counts *Counts
	index  uint64
}

var emptyString = kv.Value{}.Append(nil)

func (tx observedTx) Put(row, value []byte) {
	if s, size := machine.KeySize(row, value); size > 0 {
		tx.counts.sampler.observe(s, size)
		tx.counts.changed[s].Store(tx.index)
	}
	tx.Batch.Put(row, value)
}

func (tx observedTx) Delete(row []byte) {
	tx.noteDelete(row)
	tx.Batch.Delete(row)
}

func (tx observedTx) DeleteSized(row []byte, valueLen int64) {
	tx.noteDelete(row)
	tx.Batch.DeleteSized(row, valueLen)
}

func (tx observedTx) noteDelete(row []byte) {
	if s, size := machine.KeySize(row, emptyString); size > 0 {
		tx.counts.changed[s].Store(tx.index)
	}
}

// Observe returns the transaction that the entry with an index is applied in.
func (c *Counts) Observe(b *store.Batch, index uint64) machine.Tx { return observedTx{b, c, index} }

// Recount updates the leader's outdated counts from samples, frozen shards first.
// It takes about half a second at most; Count.Covers tells which it reached.
// It also counts what the pulls that this leader took over had brought when it began.
func (c *Counts) Recount(ctx context.Context, began map[shard.ID]migrate.Cursor) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	p := &c.sampler
	p.mu.Lock()
	defer p.mu.Unlock()
	start := time.Now()
	debt := max(0, p.repaid.Sub(start))
	defer func() { p.repaid = start.Add(debt + countRest*time.Since(start)) }()
	ctx, stop := context.WithTimeout(ctx, sampleBurst-debt/countRest)
	defer stop()

	view := c.Source.View()
	for s := range shard.ID(view.Shards()) { // a new leader first needs a rough figure of every shard
		if h := view.Shard(s); ctx.Err() == nil && countable(h) && !c.get(s, h.Birth).Counted() {
			c.sample(ctx, s, 1)
		}
	}
	c.countInherited(ctx, began)
	for _, frozen := range []bool{true, false} {
		for id := 0; id < view.Shards() && ctx.Err() == nil; id++ {
			s := shard.ID(id)
			if h := view.Shard(s); countable(h) && frozen == (h.Status == migrate.BePulling) {
				c.Sample(ctx, s)
			}
		}
	}
}

// Sample counts a shard until the estimate is precise enough, or ctx ends.
func (c *Counts) Sample(ctx context.Context, s shard.ID) { c.sample(ctx, s, math.MaxInt) }

// sample is Sample for at most so many pages.
func (c *Counts) sample(ctx context.Context, s shard.ID, pages int) {
	birth := c.Source.View().Shard(s).Birth
	last := c.get(s, birth)
	if last.Covers(time.Now()) {
		return
	}
	n := Count{birth: birth, taken: time.Now()}
	var t machine.Tally
	for precise := false; !precise; pages-- {
		if ctx.Err() != nil || pages == 0 || !c.countPage(s, birth, &t, sampleKeys/2) {
			if t.Keys < sampleMin {
				return
			}
			n.taken = time.Time{}
			break
		}
		largest := float64(kv.MaxValue)
		if last.walked {
			largest = float64(c.sampler.largest[s].Load())
		}
		// The relative variance of the estimate is at most (1-Fraction) * largest / Bytes.
		precise = (1-t.Fraction)*largest*sampleKeys <= float64(t.Bytes)
	}
	n.Keys, n.Bytes, n.walked = int64(float64(t.Keys)/t.Fraction), int64(float64(t.Bytes)/t.Fraction), t.Fraction == 1
	n.Expiring, n.MeanExpiry = int64(float64(t.Expiring)/t.Fraction), t.MeanExpiry
	n.dbs = databasesOf(t)
	c.estimate(s, n)
}
