package router

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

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

	mu        sync.Mutex
	numbers   uint64
	earlier   uint64 // what numbers was at earlierAt
	earlierAt time.Time
	all       map[*abandonedWrite]bool
	waiting   map[*Conn]bool // are woken at any change

	// Each write is in one of these.
	unlisted map[*abandonedWrite]bool       // Its keys are not known yet, so it holds back all writes.
	byKey    map[kv.Key][]*abandonedWrite   // It reaches only its declared keys.
	byShard  map[shard.ID][]*abandonedWrite // It is a flush or in doubt.
}

// add gives w the next number, unless it has one. w is unlisted. It returns how many numbers were lately given.
func (a *abandonedWrites) add(w *abandonedWrite) (recent uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.all) == 0 {
		a.all = map[*abandonedWrite]bool{}
		a.waiting = map[*Conn]bool{}
		a.unlisted = map[*abandonedWrite]bool{}
		a.byKey = map[kv.Key][]*abandonedWrite{}
		a.byShard = map[shard.ID][]*abandonedWrite{}
	}
	if time.Since(a.earlierAt) > listDelay {
		a.earlier = a.numbers
		a.earlierAt = time.Now()
	}
	if w.number == 0 {
		a.numbers++
		w.number = a.numbers
	}
	a.all[w] = true
	a.unlisted[w] = true
	a.newest.Store(a.numbers)
	return a.numbers - a.earlier
}

// list lets the writes go on that w cannot reach.
func (a *abandonedWrites) list(w *abandonedWrite, keys map[kv.Key]bool, shards []shard.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w.keys = keys
	w.shards = shards
	delete(a.unlisted, w)
	if w.flush || w.doubt {
		addTo(a.byShard, slices.Values(shards), w)
	} else {
		addTo(a.byKey, maps.Keys(keys), w)
	}
	a.wakeAll()
}

func (a *abandonedWrites) remove(w *abandonedWrite) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.all, w)
	delete(a.unlisted, w)
	if w.flush || w.doubt {
		removeFrom(a.byShard, slices.Values(w.shards), w)
	} else {
		removeFrom(a.byKey, maps.Keys(w.keys), w)
	}
	if len(a.all) == 0 {
		a.byKey = nil // An empty map keeps its memory.
		a.newest.Store(0)
	}
	a.wakeAll()
}

func (a *abandonedWrites) wakeAll() {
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

func addTo[K comparable](index map[K][]*abandonedWrite, entries iter.Seq[K], w *abandonedWrite) {
	for entry := range entries {
		index[entry] = append(index[entry], w)
	}
}

func removeFrom[K comparable](index map[K][]*abandonedWrite, entries iter.Seq[K], w *abandonedWrite) {
	for entry := range entries {
		index[entry] = slices.DeleteFunc(index[entry], func(other *abandonedWrite) bool { return other == w })
		if len(index[entry]) == 0 {
			delete(index, entry)
		}
	}
}
