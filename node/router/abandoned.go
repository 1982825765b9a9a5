package router

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/router/delivery"
	"shardkv/node/router/lanes"
)

// A client that gives up a write reconnects and writes again, so the old write must not land behind
// the later writes of any connection of this node. Those wait for its keys until its request has
// ended. If it is then in doubt, they wait for its shards until it is fenced.

// Under overload, thousands of queued clients may hang up together. Listing their keys would cost a good
// part of executing their writes, and most end at once. So a write that follows fewAbandoned others within
// listDelay holds back all writes while it lasts, and is listed only if it outlasts that time.
const (
	fewAbandoned = 200
	listDelay    = 250 * time.Millisecond
)

// Abandon says that the client of the present request has closed its connection. The request is a flush,
// or it writes what keys returns. Both are unset between requests. Any goroutine may call Abandon, and that of the
// connection must call ended after the request. From then on the node fences the connection's writes in doubt.
func (c *Conn) Abandon(keys func() []kv.Key, flush bool) (ended func()) {
	if keys == nil && !flush {
		return func() { c.abandonDoubts(&abandonedWrite{}) }
	}
	w := &abandonedWrite{owner: c, flush: flush}
	var listing sync.Once
	list := func() { listing.Do(func() { c.listAbandoned(w, keys) }) }
	if recent := c.r.abandoned.add(w); recent > fewAbandoned {
		time.AfterFunc(listDelay, list)
	} else {
		list()
	}
	return func() {
		if len(c.doubts) > 0 {
			list()
		}
		listing.Do(func() {}) // The keys must not be read after the request.
		c.abandonDoubts(w)
		c.r.abandoned.remove(w)
	}
}

func (c *Conn) listAbandoned(w *abandonedWrite, keysOf func() []kv.Key) {
	if w.flush {
		c.r.abandoned.list(w, nil, c.r.writableShards(nil, false))
		return
	}
	keys := keysOf()
	keys = keys[:min(len(keys), kv.MaxKeys)] // The others wait only for what is in doubt afterwards.
	set := make(map[kv.Key]bool, len(keys))
	for _, key := range keys {
		set[key] = true
	}
	var shards []shard.ID
	if c.r.dispatcher.KnowsKeys() {
		shards = txn.ShardsOf(c.r.keys(), keys)
	}
	c.r.abandoned.list(w, set, shards)
}

// abandonDoubts has the node fence the connection's writes in doubt, however long that takes. They
// take the number of their request, so that whoever waits for it waits for them too.
func (c *Conn) abandonDoubts(request *abandonedWrite) {
	r := c.r
	for _, d := range c.doubts {
		if d.abandoned || d.isFenced() {
			continue
		}
		d.abandoned = true
		w := &abandonedWrite{number: request.number, doubt: true}
		r.abandoned.add(w)
		r.abandoned.list(w, request.keys, d.shards)
		r.dispatcher.Start(func() {
			for !d.try(r) {
				if !wake.Sleep(r.ctx, delivery.LongestPause) {
					return
				}
			}
			r.abandoned.remove(w)
		})
	}
}

// arrive begins a request. It waits only for the writes that are abandoned by now, so clients that
// keep hanging up cannot starve it, and no two requests wait for each other.
func (c *Conn) arrive() { c.abandonedUpTo = c.r.abandoned.newest.Load() }

// behindAbandoned is lanes.Fences.Abandoned.
func (c *Conn) behindAbandoned(s shard.ID, cmd *kv.Command) bool {
	if c.abandonedUpTo == 0 {
		return false
	}
	if keys := cmd.AllKeys(); len(keys) > 0 {
		return slices.ContainsFunc(keys, c.keyWaits)
	}
	// This is a flush. Another one may land behind it, and may even be waiting for its pass.
	a := &c.r.abandoned
	a.mu.Lock()
	defer a.mu.Unlock()
	return c.waitsFor(maps.Keys(a.all), func(w *abandonedWrite) bool {
		return !w.flush && (a.unlisted[w] || slices.Contains(w.shards, s))
	})
}

// keyWaits says whether an abandoned write may yet reach a key. A script in doubt names all shards,
// but holds up only its declared keys in other groups. Otherwise one group that is down would stop all writes.
func (c *Conn) keyWaits(key kv.Key) bool {
	s := c.r.keys().Of([]byte(key.Name))
	serving := c.r.dispatcher.Serving
	reaches := func(w *abandonedWrite) bool {
		return w.flush || w.doubt && serving(s) == serving(w.shards[0]) || w.keys[key]
	}
	a := &c.r.abandoned
	a.mu.Lock()
	defer a.mu.Unlock()
	return c.waitsFor(maps.Keys(a.unlisted), func(*abandonedWrite) bool { return true }) ||
		c.waitsFor(slices.Values(a.byKey[key]), reaches) || c.waitsFor(slices.Values(a.byShard[s]), reaches)
}

// waitsFor says whether the present request must wait for one of some abandoned writes. If so, the
// connection is woken at the next change. The caller holds their mutex.
func (c *Conn) waitsFor(writes iter.Seq[*abandonedWrite], conflicts func(*abandonedWrite) bool) bool {
	for w := range writes {
		if w.number <= c.abandonedUpTo && w.owner != c && conflicts(w) {
			c.r.abandoned.waiting[c] = true
			return true
		}
	}
	return false
}

// awaitAbandoned waits until no abandoned write can land behind a write of some keys.
func (c *Conn) awaitAbandoned(ctx context.Context, keys []kv.Key) error {
	for c.abandonedUpTo > 0 && len(keys) > 0 {
		if !c.keyWaits(keys[0]) {
			keys = keys[1:]
			continue
		}
		select {
		case <-c.deadline.Notify():
		case <-ctx.Done():
			return lanes.ErrBehindAbandoned
		case <-c.r.ctx.Done():
			return lanes.ErrBehindAbandoned
		}
	}
	return nil
}
