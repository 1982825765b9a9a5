package doubts

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// Under overload, thousands of queued clients may hang up together. Listing their keys would cost a good
// part of executing their writes, and most end at once. So an abandoned request holds back all writes
// while it lasts, and is listed only if it outlasts listDelay.
const listDelay = 20 * time.Millisecond

// Abandon says that the client of the present request has closed its connection. The request is a flush,
// or it writes what keys returns. Both are unset between requests. Any goroutine may call Abandon, and that of the
// connection must call ended after the request.
func (c *Conn) Abandon(keys func() []kv.Key, flush bool) (ended func()) {
	if keys == nil && !flush || c.leftInQueue() {
		return func() { c.set.endRequest(c, &write{}) }
	}
	w := &write{owner: c, flush: flush}
	var listing sync.Once
	list := func() {
		if !flush { // That one holds back all writes.
			listing.Do(func() { c.set.list(w, keySet(keys())) })
		}
	}
	c.set.addRequest(w)
	timer := time.AfterFunc(listDelay, list)
	return func() {
		timer.Stop()
		if c.Any() {
			list()
		}
		listing.Do(func() {}) // The keys must not be read after the request.
		c.set.endRequest(c, w)
	}
}

// Queue says that the present request waits for its turn. If ctx ends before Dequeue, the request
// sends nothing, so a crowd that hangs up there holds back nobody.
func (c *Conn) Queue(ctx context.Context) {
	if !c.Any() {
		c.queued.Store(&ctx)
	}
}

// Dequeue says that the request goes on. It must look at its context before it sends anything.
func (c *Conn) Dequeue() {
	c.queued.Store(nil)
	if c.upTo == 0 {
		return
	}
	// Usually the writes ahead of it have ended meanwhile, which spares it a look at each key.
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	if !c.waitsFor(maps.Keys(c.set.all), func(*write) bool { return true }) {
		c.upTo = 0
	}
}

// leftInQueue looks twice, since the request may have gone on just before its context ended.
func (c *Conn) leftInQueue() bool {
	ctx := c.queued.Load()
	return ctx != nil && (*ctx).Err() != nil && c.queued.Load() == ctx
}

// keySet leaves out the keys beyond kv.MaxKeys. Writes to those wait only for what is in doubt afterwards.
func keySet(keys []kv.Key) map[kv.Key]bool {
	keys = keys[:min(len(keys), kv.MaxKeys)]
	set := make(map[kv.Key]bool, len(keys))
	for _, key := range keys {
		set[key] = true
	}
	return set
}

// keyWaits says whether an abandoned write may yet reach a key. A script in doubt names all shards,
// but holds up only its declared keys in other groups. Otherwise one group that is down would stop all writes.
func (c *Conn) keyWaits(key kv.Key) bool {
	set := c.set
	s := set.shardOf(key)
	serving := set.dispatcher.Serving
	always := func(*write) bool { return true }
	reaches := func(w *write) bool { return serving(s) == serving(w.shards[0]) || w.keys[key] }
	set.mu.Lock()
	defer set.mu.Unlock()
	return c.waitsFor(maps.Keys(set.unlisted), always) ||
		c.waitsFor(maps.Keys(set.byKey[key]), always) ||
		c.waitsFor(maps.Keys(set.byShard[s]), reaches)
}

// flushWaits says whether an abandoned write may yet reach a shard. Another flush may land behind
// this one, and may even be waiting for its pass.
func (c *Conn) flushWaits(s shard.ID) bool {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	return c.waitsFor(maps.Keys(c.set.all), func(w *write) bool {
		return slices.Contains(w.shards, s) || !w.inDoubt() && !w.flush
	})
}

// waitsFor says whether the present request must wait for one of some abandoned writes. If so, the
// connection is notified at the next change. The caller holds the mutex of the Set.
func (c *Conn) waitsFor(writes iter.Seq[*write], conflicts func(*write) bool) bool {
	upTo := c.upTo
	if c.request != nil { // Otherwise two abandoned requests could wait for each other.
		upTo = min(upTo, c.request.number-1)
	}
	for w := range writes {
		if w.number <= upTo && w.owner != c && conflicts(w) {
			c.set.waiting[c] = true
			return true
		}
	}
	return false
}

// Close ends the use of the Conn.
func (c *Conn) Close() {
	if c.upTo > 0 {
		c.set.mu.Lock()
		defer c.set.mu.Unlock()
		delete(c.set.waiting, c)
	}
}
