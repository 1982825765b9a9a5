package lanes

import (
	"sync/atomic"

	"shardkv/internal/shard"
)

// lane is a client id; it has a queue per shard that it was used for.
type lane struct {
	set    *Set
	id     shard.Lane
	wide   bool                    // its batches are wide
	queues []atomic.Pointer[queue] // by shard
}

func newLane(set *Set, num int, wide bool) *lane {
	id := shard.Lane{Origin: set.cfg.Origin, Num: uint32(num)}
	return &lane{set: set, id: id, wide: wide, queues: make([]atomic.Pointer[queue], set.cfg.Shards)}
}

func (l *lane) queue(s shard.ID) *queue {
	if q := l.queues[s].Load(); q != nil {
		return q
	}
	l.queues[s].CompareAndSwap(nil, &queue{set: l.set, lane: l.id, shard: s, wide: l.wide, seq: 1})
	return l.queues[s].Load()
}

// queue chooses where the next writes of a connection to a shard wait. Its earlier ones there
// have their outcome, so any lane keeps the order, and it takes the first that is idle: few
// lanes are then in use, whose queues and rows of the dedup table stay in the processors' caches.
func (c *Conn) queue(s *segment) *queue {
	if c.pinned != nil {
		return c.pinned
	}
	lanes := c.set.lanes
	if s.wide {
		lanes = c.set.wideLanes
	}
	for _, l := range lanes {
		if q := l.queue(s.shard); q.isIdle() {
			return q
		}
	}
	return lanes[c.lane].queue(s.shard)
}
