package memplan

import (
	"cmp"

	"shardkv/internal/base/fairshare"
	"shardkv/node/config"
	"shardkv/node/local/budget"
	"shardkv/node/redis"
	"shardkv/node/router/paging"
)

const mib = 1 << 20

// scale is in sixteenths of the sizes that fill one GiB.
type scale int64

const (
	minScale scale = 7 // fits config.MinTotal
	oneGiB   scale = 16
	maxScale       = 16 * oneGiB // every size has its maximum
)

// of returns a size that is perGiB at the scale of one GiB.
func (s scale) of(perGiB, most int64) int64 { return min(perGiB*int64(s)/int64(oneGiB), most) }

// minRequest is enough to write the longest string.
const minRequest = 96 * mib

// minAwaitedKeys is what releases up to 0.4.0 allow with any memory.
const minAwaitedKeys = 250_000

// Plan holds the sizes of one node, in bytes unless they are counts.
type Plan struct {
	Clients     int
	Budget      budget.Limits
	Pins        int // views that paged replies pin
	Shared      fairshare.Sizes
	BlockCache  int64
	Tracking    int64 // keys that clients track
	AwaitedKeys int   // by blocked clients, together

	reserve int64 // for all that has no pool
	node    Node
}

// Node is what a plan is made for.
type Node struct {
	Stated    config.Memory // 0 where the plan decides
	Clients   int           // likewise
	Replicas  int           // of groups, at most
	Available int64         // this node's part of the cgroup's or host's memory
}

// New divides the memory of a node.
func New(n Node) Plan {
	s := maxScale
	for s > minScale && !n.fits(s) {
		s--
	}
	if n.Stated.Total == 0 {
		return n.plan(maxScale, s)
	}
	return n.plan(s, s)
}

func (n Node) total() int64 { return cmp.Or(n.Stated.Total, n.Available) }

func (n Node) fits(s scale) bool { return n.plan(s, s).Sum() <= n.total() }

// plan sizes what clients can run into by one scale, and what only costs speed by another.
func (n Node) plan(limits, caches scale) Plan {
	pools := n.pools(limits)
	return Plan{
		Clients: cmp.Or(n.Clients, int(limits.of(1000, redis.MaxConns))),
		Budget:  pools,
		Pins:    int(min(pools.Work/paging.PinMemory, paging.MaxPins)),
		Shared: fairshare.Sizes{
			Memtables: sharedUnless(n.Stated.Memtable, caches.of(64*mib, 768*mib)),
			LogCaches: sharedUnless(n.Stated.LogCache, caches.of(8*mib, 64*mib)),
			Backlogs:  caches.of(16*mib, 128*mib),
			Queues:    sharedUnless(n.Stated.Batches, limits.of(16*mib, 256*mib)),
			Rings:     limits.of(8*mib, 128*mib),
			Recency:   caches.of(32*mib, 256*mib), // comes out of the reserve, since most clusters have no cache
		},
		BlockCache:  caches.of(64*mib, 1024*mib),
		Tracking:    caches.of(16*mib, redis.TrackingBytes),
		AwaitedKeys: int(max(limits.of(300_000, 2_000_000), minAwaitedKeys)),
		reserve:     limits.of(160*mib, 768*mib),
		node:        n,
	}
}

func (n Node) pools(s scale) budget.Limits {
	most := config.Default().Memory
	l := budget.Limits{
		Clients:  cmp.Or(n.Stated.ClientOutput, s.of(64*mib, most.ClientOutput)),
		Work:     cmp.Or(n.Stated.Work, s.of(64*mib, most.Work)),
		Commands: cmp.Or(n.Stated.Commands, s.of(16*mib, most.Commands)),
		Reads:    s.of(32*mib, 128*mib), // More such reads would compete with Raft for the processors.
	}
	if n.Stated.Work == 0 && l.Work < most.Work {
		l.Request = max(s.of(160*mib, budget.LargestWork(most.Work)), minRequest)
	}
	return l
}

// sharedUnless returns the size of a pool, or 0 if the file gives each replica a size of its own.
func sharedUnless(stated, pool int64) int64 {
	if stated != 0 {
		return 0
	}
	return pool
}

// WithClients returns the plan of a running node whose client.max_clients has changed. Its pools stay.
func (p Plan) WithClients(stated int) Plan {
	p.node.Clients = stated
	p.Clients = New(p.node).Clients
	return p
}

// HeapLimit returns the limit for the garbage collector. It leaves a tenth for what that does not see.
func (p Plan) HeapLimit() int64 {
	return min(max(p.Sum(), p.node.Stated.Total), p.node.Available) / 10 * 9
}
