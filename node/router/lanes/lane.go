package lanes

import (
	"slices"
	"sync/atomic"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/segment"
)

// class separates writes that must not wait for each other. Each class has its own lanes.
// Its lowest bit is wideClass. The others are 0, or 1 + the database of a cache that may have to evict first.
type class uint16

const (
	wideClass class = 1 // wide batches, whose refusals plain writes must not share either
	classes         = (1 + 256) << 1

	firstCacheLane = 1 << 21 // above the lanes of transactions, which have the same origin
)

// classOf returns the class of the first cache to which the commands may add, and otherwise 0.
func (set *Set) classOf(cmds []kv.Command) class {
	caches := set.cfg.Caches()
	if caches == (kv.DBSet{}) {
		return 0
	}
	for i := range cmds {
		if db, ok := cmds[i].Fills(); ok && caches.Has(db) {
			return (1 + class(db)) << 1
		}
	}
	return 0
}

// db returns the cache of a class that has one.
func (c class) db() uint8 { return uint8(c>>1 - 1) }

// lanesOf returns the lanes of a class, which are made at their first use.
func (set *Set) lanesOf(c class) []*lane {
	if lanes := set.lanes[c].Load(); lanes != nil {
		return *lanes
	}
	lanes := make([]*lane, set.cfg.Lanes)
	first := int(c) * len(lanes)
	if c > wideClass {
		first += firstCacheLane
	}
	for i := range lanes {
		lanes[i] = newLane(set, first+i, c)
	}
	set.lanes[c].CompareAndSwap(nil, &lanes)
	return *set.lanes[c].Load()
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

// chooseQueue chooses where the next writes of a connection to a shard wait. Its earlier ones there
// have their outcome, so any lane keeps the order, and it takes the first that is idle: few
// lanes are then in use, whose queues and rows of the dedup table stay in the processors' caches.
func (c *Conn) chooseQueue(s *segment.Segment, of class) *queue {
	if c.pinned != nil {
		return c.pinned
	}
	lanes := c.set.lanesOf(of)
	s.Lane = slices.IndexFunc(lanes, func(l *lane) bool { return l.queue(s.Shard).isIdle() })
	if s.Lane < 0 {
		s.Lane = c.lane
	}
	return lanes[s.Lane].queue(s.Shard)
}

// chosenQueue returns what chooseQueue has returned for a segment.
func (c *Conn) chosenQueue(s *segment.Segment, of class) *queue {
	if c.pinned != nil {
		return c.pinned
	}
	return c.set.lanesOf(of)[s.Lane].queue(s.Shard)
}
