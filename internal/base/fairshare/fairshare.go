// Package fairshare divides pools of memory equally among the open replicas of a node.
//
// A replica asks for its limit whenever it adds to a cache or queue. When another one opens,
// each thus shrinks at its next write, and no replica ever waits for another.
package fairshare

import "sync/atomic"

// minShare keeps a replica working however many others there are.
const minShare = 256 << 10

// Sizes are the bytes of each pool. With 0, only a replica's own limit applies.
type Sizes struct{ Memtables, LogCaches, Backlogs, Queues, Rings, Recency int64 }

// Pools is what the replicas of one node share. The zero value limits nothing.
type Pools struct {
	Memtables Pool // active ones, and those being flushed
	LogCaches Pool
	Backlogs  Pool // committed entries that followers have yet to apply
	Queues    Pool // batches that wait at leaders for an entry
	Rings     Pool // of the change stream
	Recency   Pool // when the keys of caches were used

	replicas *atomic.Int64
}

// New returns pools that no replica has joined.
func New(s Sizes) Pools {
	replicas := new(atomic.Int64)
	return Pools{
		Memtables: Pool{s.Memtables, replicas},
		LogCaches: Pool{s.LogCaches, replicas},
		Backlogs:  Pool{s.Backlogs, replicas},
		Queues:    Pool{s.Queues, replicas},
		Rings:     Pool{s.Rings, replicas},
		Recency:   Pool{s.Recency, replicas},
		replicas:  replicas,
	}
}

// Join counts one more replica.
func (p Pools) Join() {
	if p.replicas != nil {
		p.replicas.Add(1)
	}
}

// Leave undoes a Join.
func (p Pools) Leave() {
	if p.replicas != nil {
		p.replicas.Add(-1)
	}
}

// Pool is the memory for one purpose. The zero value limits nothing.
type Pool struct {
	bytes    int64
	replicas *atomic.Int64
}

// Limit returns the bytes that a replica may hold now: its own limit, or its share if that is less.
func (p Pool) Limit(own int64) int64 {
	if p.bytes == 0 {
		return own
	}
	share := p.bytes / max(p.replicas.Load(), 1)
	return min(own, max(share, minShare))
}
