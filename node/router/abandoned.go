package router

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/router/internal/delivery"
	"shardkv/node/router/internal/lanes"
)

// A client that gives up a write reconnects and writes again, so the old write must not land behind
// the later writes of any connection of this node. Those wait for its keys until its request has
// ended. If it is then in doubt, they wait for its shards until it is fenced.

// abandonedWrite is a write whose client has left, and that may yet take effect.
type abandonedWrite struct {
	number uint64 // the order in which the clients left
	owner  *Conn
	shards []shard.ID
	keys   map[kv.Key]bool // that its request has declared
	flush  bool            // it writes all keys
	doubt  bool            // it may write any key in those shards that share a group with the first
}

// abandonedWrites holds those of a node. Each stems from a request that was running, and a shard in
// doubt gets no further writes, so the connections bound their number. The zero value is empty.
type abandonedWrites struct {
	newest atomic.Uint64 // the highest number so far, or 0 while there are none

	mu      sync.Mutex
	numbers uint64
	byShard map[shard.ID][]*abandonedWrite
	waiting map[*Conn]bool // are woken when a write is removed
}

// add gives w the next number, unless it has one.
func (a *abandonedWrites) add(w *abandonedWrite) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byShard == nil {
		a.byShard = map[shard.ID][]*abandonedWrite{}
		a.waiting = map[*Conn]bool{}
	}
	if w.number == 0 {
		a.numbers++
		w.number = a.numbers
	}
	for _, s := range w.shards {
		a.byShard[s] = append(a.byShard[s], w)
	}
	a.newest.Store(a.numbers)
}

func (a *abandonedWrites) remove(w *abandonedWrite) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range w.shards {
		a.byShard[s] = slices.DeleteFunc(a.byShard[s], func(other *abandonedWrite) bool { return other == w })
		if len(a.byShard[s]) == 0 {
			delete(a.byShard, s)
		}
	}
	if len(a.byShard) == 0 {
		a.newest.Store(0)
	}
	for c := range a.waiting {
		wake.Poke(c.deadline.Notify())
	}
	clear(a.waiting)
}

func (a *abandonedWrites) stopWaiting(c *Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.waiting, c)
}

// Abandon says that the client of the present request has closed its connection. The request writes
// keys, or all of them if it is a flush. Any goroutine may call Abandon, and that of the connection
// must call ended after the request. From then on the node fences the connection's writes in doubt.
func (c *Conn) Abandon(keys []kv.Key, flush bool) (ended func()) {
	if len(keys) == 0 && !flush {
		return func() { c.abandonDoubts(&abandonedWrite{}) }
	}
	keys = keys[:min(len(keys), kv.MaxKeys)] // The others wait only for what is in doubt afterwards.
	w := &abandonedWrite{owner: c, keys: make(map[kv.Key]bool, len(keys)), flush: flush}
	for _, key := range keys {
		w.keys[key] = true
	}
	if flush {
		w.shards = c.r.writableShards(nil, false)
	} else if c.r.dispatcher.KnowsKeys() {
		w.shards = txn.ShardsOf(c.r.keys(), keys)
	}
	c.r.abandoned.add(w)
	return func() {
		c.abandonDoubts(w)
		c.r.abandoned.remove(w)
	}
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
		w := &abandonedWrite{number: request.number, shards: d.shards, keys: request.keys, doubt: true}
		r.abandoned.add(w)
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
	return c.waitsIn(s, func(w *abandonedWrite) bool { return !w.flush })
}

// keyWaits says whether an abandoned write may yet reach a key. A script in doubt names all shards,
// but holds up only its declared keys in other groups. Otherwise one group that is down would stop all writes.
func (c *Conn) keyWaits(key kv.Key) bool {
	s := c.r.keys().Of([]byte(key.Name))
	serving := c.r.dispatcher.Serving
	return c.waitsIn(s, func(w *abandonedWrite) bool {
		return w.flush || w.keys[key] || w.doubt && serving(s) == serving(w.shards[0])
	})
}

// waitsIn says whether the present request must wait for an abandoned write in a shard. If so, the
// connection is woken at the next change.
func (c *Conn) waitsIn(s shard.ID, conflicts func(*abandonedWrite) bool) bool {
	a := &c.r.abandoned
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, w := range a.byShard[s] {
		if w.number <= c.abandonedUpTo && w.owner != c && conflicts(w) {
			a.waiting[c] = true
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
