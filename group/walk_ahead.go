package group

import (
	"slices"
	"time"

	"shardkv/group/machine"
	"shardkv/group/stats"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

const (
	walkBytes = 256 << 10 // of keys, after which a walk of several shards ends
	walkChunk = 128       // keys that it takes before it checks that

	// One search for the next key covers this part of all shards at most, since it cannot be
	// interrupted while it passes tombstones.
	searchShare = 8

	// postponedExpiry is how long, in ms, a Tick leaves an expired key that it finds locked. It is
	// lockedRecheck of package machine, which is part of the log's format and so never changes.
	postponedExpiry = 1000
)

// shardWalker answers a Walk of several shards from one view.
type shardWalker struct {
	rows machine.Reader
	view *machine.View
	walk Walk
	now  int64 // the leader's log time

	small     *stats.SmallShards
	point     stats.Point
	failed    func() error // of rows
	mayExpire bool         // a key may have expired without being deleted

	runs   []Page
	shards int  // in runs
	visits int  // shards that were looked at singly
	seen   int  // keys
	bytes  int  // of the keys in runs
	dense  bool // the last shard that was visited had keys
}

// collect returns Page.Runs. The first shard must be served.
func (k *shardWalker) collect() []Page {
	first := k.walk.Shard
	end := shard.ID(min(int(first)+k.walk.Shards, k.view.Shards()))
	start := time.Now()
	more := k.visit(first, k.walk.Position)
	for s := first + 1; s < end && more && time.Since(start) < readSlice; {
		ready := k.readyShards(s, end)
		if ready == 0 {
			s++
			continue
		}
		// The caller also gets keys from the shards that were left out, probably as many from each.
		if k.bytes >= walkBytes || k.seen*int(s-first) >= k.walk.Limit*max(k.shards, 1) {
			break
		}
		if _, known := k.recall(s); known || k.dense { // a search would only find its first key
			more = k.visit(s, 0)
			s++
			continue
		}
		empty := k.view.EmptyShards(k.rows, s, ready, k.walk.DB)
		for i := range shard.ID(empty) {
			k.remember(s+i, 0)
		}
		if empty > 0 {
			k.add(Page{First: s, Last: s + shard.ID(empty) - 1, Done: true})
			s += shard.ID(empty)
		}
		if empty < ready {
			more = k.visit(s, 0)
			s++
		}
	}
	return k.runs
}

// readyShards counts the consecutive shards that are served and have no intents to wait for.
func (k *shardWalker) readyShards(from, end shard.ID) int {
	// Where most shards have keys, to look far ahead for each of them would take quadratic time.
	most := min(k.view.Shards()/searchShare, 1+4*k.shards/(k.visits+1)) + 1
	s := from
	for s < end && int(s-from) < most && k.view.Accepts(s) == machine.OK && !slices.ContainsFunc(k.view.Transactions().OfShard(s), (*txn.Record).IsIntent) {
		s++
	}
	return int(s - from)
}

// visit walks one shard, and says whether the walk may go on behind it.
func (k *shardWalker) visit(s shard.ID, position uint64) bool {
	k.visits++
	page, seen := Page{First: s, Last: s, Next: position}, k.seen
	counts := k.walk.CountOnly && k.walk.Type == "" && position == 0
	if n, known := k.recall(s); known && (counts || n == 0) {
		k.dense = false
		k.add(Page{First: s, Last: s, Num: n, Done: true})
		return true
	}
	if counts {
		if n, ok := k.view.KeyCount(k.rows, s, k.walk.DB); ok {
			page.Num, page.Done = int(n), true
		}
	}
	for {
		if counts && k.view.WantsCount(k.rows, s, page.Num, k.now) {
			return false // a walk of this shard alone starts or renews its counters
		}
		if page.Done || k.seen >= k.walk.Limit || k.bytes >= walkBytes {
			break
		}
		k.extend(&page)
	}
	k.dense = page.Num > 0 || k.seen > seen
	if page.Done && position == 0 && k.walk.Type == "" {
		k.remember(s, page.Num)
	}
	if page.Done || !counts { // only a count from the start of a shard can use or start counters
		k.add(page)
	}
	return page.Done
}

// recall returns the number of a shard's keys, if an earlier walk has found few and that still holds.
func (k *shardWalker) recall(s shard.ID) (keys int, ok bool) {
	keys, ok = k.small.Get(k.point, k.walk.DB, s, k.view.Shard(s).Birth)
	return keys, ok && (keys == 0 || !k.mayExpire)
}

func (k *shardWalker) remember(s shard.ID, keys int) {
	if k.failed() == nil {
		k.small.Put(k.point, k.walk.DB, s, k.view.Shard(s).Birth, keys)
	}
}

// extend adds the next keys of its shard to a page.
func (k *shardWalker) extend(page *Page) {
	limit := min(k.walk.Limit-k.seen, walkChunk)
	seen := 0
	page.Next, page.Done = k.view.Walk(k.rows, page.Last, k.walk.DB, page.Next, limit, func(key []byte, val kv.Value) {
		seen++
		k.bytes += page.take(k.walk, key, val)
	})
	if !page.Done {
		seen = limit // expired keys count too
	}
	k.seen += seen
}

// add appends a page to the last run if that ends just before it, or else begins a run.
func (k *shardWalker) add(p Page) {
	k.shards += int(p.Last-p.First) + 1
	if len(k.runs) == 0 || k.runs[len(k.runs)-1].Last+1 != p.First {
		k.runs = append(k.runs, p)
		return
	}
	run := &k.runs[len(k.runs)-1]
	run.Keys = append(run.Keys, p.Keys...)
	run.Num += p.Num
	run.Last, run.Next, run.Done = p.Last, p.Next, p.Done
}
