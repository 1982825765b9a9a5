package lanes

import (
	"sync/atomic"

	"shardkv/internal/shard"
)

// lane is a client id; it has a queue per shard that it was used for.
type lane struct {
	set    *Set
	id     shard.Lane
	queues []atomic.Pointer[queue] // by shard
}

func newLane(set *Set, id shard.Lane) *lane {
	return &lane{set: set, id: id, queues: make([]atomic.Pointer[queue], set.cfg.Shards)}
}

func (l *lane) queue(s shard.ID) *queue {
	if q := l.queues[s].Load(); q != nil {
		return q
	}
	l.queues[s].CompareAndSwap(nil, &queue{set: l.set, lane: l.id, shard: s, seq: 1})
	return l.queues[s].Load()
}

// queue chooses where the next writes of a connection to a shard wait. Its earlier ones there
// have their outcome, so any lane keeps the order, and it takes the first that is idle: few
// lanes are then in use, whose queues and rows of the dedup table stay in the processors' caches.
func (c *Conn) queue(s shard.ID) *queue {
	if c.pinned != nil {
		return c.pinned
	}
	for _, l := range c.set.lanes {
		if q := l.queue(s); q.isIdle() {
			return q
		}
	}
	return c.lane.queue(s)
}
