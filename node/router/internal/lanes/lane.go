package lanes

import (
	"sync/atomic"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// class separates writes that must not wait for each other. Each class has its own lanes.
type class uint8

const (
	wideClass  class = 1 << iota // wide batches, whose refusals plain writes must not share either
	cacheClass                   // writes that add to a cache, and so may wait for eviction
	classes                      // the number of combinations
)

// classOf returns cacheClass if one of the commands may add to a cache, and otherwise 0.
func (set *Set) classOf(cmds []kv.Command) class {
	caches := set.cfg.Caches()
	if caches == (kv.DBSet{}) {
		return 0
	}
	for i := range cmds {
		if db, ok := cmds[i].Fills(); ok && caches.Has(db) {
			return cacheClass
		}
	}
	return 0
}

// lane is a client id; it has a queue per shard that it was used for.
type lane struct {
	set    *Set
	id     shard.Lane
	class  class
	queues []atomic.Pointer[queue] // by shard
}

func newLane(set *Set, num int, c class) *lane {
	id := shard.Lane{Origin: set.cfg.Origin, Num: uint32(num)}
	return &lane{set: set, id: id, class: c, queues: make([]atomic.Pointer[queue], set.cfg.Shards)}
}

func (l *lane) queue(s shard.ID) *queue {
	if q := l.queues[s].Load(); q != nil {
		return q
	}
	l.queues[s].CompareAndSwap(nil, &queue{set: l.set, lane: l.id, shard: s, class: l.class, seq: 1})
	return l.queues[s].Load()
}

// queue chooses where the next writes of a connection to a shard wait. Its earlier ones there
// have their outcome, so any lane keeps the order, and it takes the first that is idle: few
// lanes are then in use, whose queues and rows of the dedup table stay in the processors' caches.
func (c *Conn) queue(s *segment, of class) *queue {
	if c.pinned != nil {
		return c.pinned
	}
	lanes := c.set.lanes[of]
	for _, l := range lanes {
		if q := l.queue(s.shard); q.isIdle() {
			return q
		}
	}
	return lanes[c.lane].queue(s.shard)
}
