package node

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/changes"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/resp"
	"shardkv/internal/transport"
	"shardkv/migrate/driver"
	"shardkv/node/config"
	"shardkv/node/internal/blocking"
	"shardkv/node/internal/budget"
	"shardkv/node/internal/coordinator"
	"shardkv/node/internal/paging"
	"shardkv/node/internal/script"
	"shardkv/node/peers"
	"shardkv/node/redis"
	"shardkv/store"
)

// Share is a part of the memory that a node may take.
type Share struct {
	What  string
	Bytes int64 // of one
	Times int   // how many there are
}

// Sum adds shares up, in bytes.
func Sum(shares []Share) (n int64) {
	for _, s := range shares {
		n += s.Bytes * int64(s.Times)
	}
	return n
}

const (
	// liveChunk is the largest chunk of a live move, which carries changes beside its rows.
	liveChunk = machine.MaxChunkBytes + machine.ChunkBytes
	// pull is what one pull takes with such chunks.
	pull = driver.PullMemory / machine.MaxChunkBytes * liveChunk
	// handedOut is a piece on its way to another group, as rows and bytes.
	handedOut = 2 * liveChunk
	// connection is what a client takes that sends and reads small commands:
	// buffers of 16 and 32 KiB, stacks, and what the budget does not count.
	connection = 64<<10 + budget.Allowance
	// blockedKey is a key's place in the queues of its client's node and of its leader.
	blockedKey = 512
	// workPerPin is how much of memory.work it takes for a node to have one more paged reply.
	workPerPin = budget.DefaultWork / paging.MaxPins
	// process is the program itself: routing table, configs, gossip, metrics.
	process = 96 << 20
	// largeReads is the pool for large replies that replicas build. It also bounds how many
	// such reads compete with Raft for the processors.
	largeReads = 128 << 20
)

// openBudget makes the pools that clients' requests draw from.
func (n *Node) openBudget(context.Context) error {
	m := n.cfg.Memory
	n.budget = budget.New(budget.Limits{Clients: m.ClientOutput, Work: workOf(n.cfg), Commands: m.Commands, Reads: largeReads})
	return n.metrics.Registry.Register(n.budget)
}

func workOf(c config.Config) int64 { return cmp.Or(c.Memory.Work, budget.DefaultWork) }

func maxClientsOf(c config.Config) int { return cmp.Or(c.Client.MaxClients, redis.MaxConns) }

func pinsOf(c config.Config) int { return int(min(workOf(c)/workPerPin, paging.MaxPins)) }

// largestRequest is what one client may overdraw: its commands with the slack of their buffers, the
// buffer that a long argument has outgrown, and its unread replies.
func largestRequest(c config.Config) int64 {
	return min(budget.MaxRequest, budget.LargestWork(workOf(c)))/8*9 + resp.MaxArg/2 + budget.LargeShare(c.Memory.ClientOutput)
}

// Memory is what a node with this configuration may take at most, part by part:
// the sum that `shardkv check` prints. Nothing is spent in advance; a part is what
// it may grow to.
func Memory(c config.Config) []Share {
	replicas := mostGroups(c.Roles)
	rafts := replicas
	if c.Roles.Ctrler || c.Roles.Auto {
		rafts++
	}
	others := max(c.Cluster.CtrlerReplicas, c.Cluster.GroupReplicas) - 1
	return []Share{
		{"program", process, 1},
		{"client connections", connection, maxClientsOf(c)},
		{"clients: requests, subscriptions, unread replies and messages", c.Memory.ClientOutput + largestRequest(c), 1},
		{"transactions, scripts, replies being written", workOf(c) + budget.LargestWork(workOf(c)), 1},
		{"writes that wait for their outcome", c.Memory.Commands + kv.MaxCommand + resp.BatchBytes, 1},
		{"large replies being built", largeReads + int64(kv.FullRoom) + kv.MaxReply, min(replicas, 1)},
		{"locks of one node's large transactions", coordinator.LockMemory, min(replicas, 1) * (others + 1)},
		{"views that paged replies pin", paging.PinMemory + 2*c.Memory.Memtable, pinsOf(c) * min(replicas, 1)},
		{"keys that clients track", redis.TrackingBytes, 1},
		{"script cache", script.CacheMemory, 1},
		{"keys that blocked clients wait for", blocking.MaxKeys * blockedKey, 1},
		{"calls to a peer", transport.PeerMemory, others},
		{"answers with pieces of shards", handedOut, peers.MaxChunks},
		{"Raft group: log cache, proposals, appends", consensus.Bounds{CacheBytes: c.Memory.LogCache}.Memory(others), rafts},
		{"store: memtables, tables being built", store.Config{MemTableBytes: c.Memory.Memtable}.Memory(), rafts},
		{"group: commands that wait for an entry", group.QueueMemory(c.Memory.Batches), replicas},
		{"group: change stream", changes.RingBytes, replicas},
		{"group: pulls of shards", pull, replicas * c.Migration.ParallelPulls},
	}
}

// limitMemory tells the garbage collector what nodes with this configuration may take
// together, or what the container or the host has if that is less, unless the environment
// says it already: it then collects in time rather than at twice what is in use.
func limitMemory(c config.Config, nodes int, log *slog.Logger) {
	keepHeadroom()
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	sum := Sum(Memory(c)) * int64(nodes)
	there, err := memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)()
	if err != nil {
		there = math.MaxInt64 // it cannot be read
	}
	limit := heapLimit(sum, there)
	if there < uint64(sum) && nodes == 1 { // on whose laptop a whole cluster runs knows
		log.Warn("there is less memory than `shardkv check` adds up for the worst case: with very many clients or large moves the kernel may end this process",
			"there", there, "sum", sum)
	}
	debug.SetMemoryLimit(limit)
	log.Info("memory limit", "bytes", limit)
}

// heapLimit is for a process that may take sum bytes, where so many are there: a tenth is
// left for what the garbage collector does not see.
func heapLimit(sum int64, there uint64) int64 {
	return int64(min(uint64(sum), there) / 10 * 9)
}
