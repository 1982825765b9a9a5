package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/node/local/budget"
	"shardkv/node/router/commits"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/deadline"
	"shardkv/node/router/delivery"
	"shardkv/node/router/doubts"
	"shardkv/node/router/lanes"
	"shardkv/node/router/paging"
	"shardkv/node/router/reads"
	"shardkv/node/router/scan"
	"shardkv/node/router/txnclient"
)

// Config of a Router.
type Config struct {
	Self    string        // node id of this node
	Shards  int           // of the cluster, 1 … shard.MaxShards
	Timeout time.Duration // how long a command is tried; 0: DefaultTimeout
	Lanes   int           // 0: DefaultLanes
	Origin  uint64        // of the lanes; 0: random. Never the same twice, so set by tests only
	Table   Table
	Sender  Sender
	Querier Querier
	Waves   reads.WaveSender // nil: reads have no marks and no witnesses
	Pages   *paging.Service  // nil: no reply is paged

	Pending       *budget.Pool  // writes that wait for their outcome; more wait or are refused. nil: DefaultMaxPending
	FollowerReads bool          // where this node has a replica, reads are executed on it, linearizable
	MaxStaleness  time.Duration // bound of what a connection that sent READONLY reads; 0: its reads are linearizable
	Balance       reads.Balance // where reads are forwarded to
	Metrics       Metrics
	LookedUp      func(kv.Lookups)     // is told of the hits and misses of transactions; optional
	Traffic       Traffic              // optional
	Commits       *commits.Sampler     // optional
	Caches        func() kv.DBSet      // the databases whose writers may wait for eviction; optional
	MaySend       func(shard.GID) bool // false holds back all messages to a group, as if it were unreachable; optional

	ClusterVersion func() version.Cluster // nil: version.Latest
}

// Metrics are optional hooks, called inline: they must be quick.
type Metrics struct {
	Read  func(way reads.WayLabel, reads int) // executed
	Stale func(age time.Duration)             // how old the state may have been, for each time that READONLY reads were executed
}

func (c *Config) check() error {
	var errs []error
	if c.Shards < 1 || c.Shards > shard.MaxShards {
		errs = append(errs, fmt.Errorf("%d shards", c.Shards))
	}
	if c.Timeout < 0 || c.Lanes < 0 || c.MaxStaleness < 0 {
		errs = append(errs, errors.New("negative timeout, staleness or number of lanes"))
	}
	if c.Balance > reads.LeastOutstanding {
		errs = append(errs, fmt.Errorf("balance %d", c.Balance))
	}
	if c.Table == nil || c.Sender == nil {
		errs = append(errs, errors.New("no table or no sender"))
	}
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	c.Lanes = cmp.Or(c.Lanes, DefaultLanes)
	if c.Pending == nil {
		c.Pending = budget.New(budget.Limits{Commands: DefaultMaxPending}).Commands
	}
	if c.ClusterVersion == nil {
		c.ClusterVersion = func() version.Cluster { return version.Latest }
	}
	if c.Caches == nil {
		c.Caches = func() kv.DBSet { return kv.DBSet{} }
	}
	if c.LookedUp == nil {
		c.LookedUp = func(kv.Lookups) {}
	}
	if c.Traffic == nil {
		c.Traffic = noTraffic{}
	}
	if c.Commits == nil {
		c.Commits = new(commits.Sampler)
	}
	if c.Metrics.Read == nil {
		c.Metrics.Read = func(reads.WayLabel, int) {}
	}
	if c.Metrics.Stale == nil {
		c.Metrics.Stale = func(time.Duration) {}
	}
	for c.Origin == 0 {
		c.Origin = rand.Uint64()
	}
	return errors.Join(errs...)
}

// Router is the client side of a node.
type Router struct {
	cfg         Config
	lanes       *lanes.Set
	dispatcher  *delivery.Dispatcher
	scanner     *scan.Scanner
	pins        *delivery.Service[group.Read, paging.Opened]
	forwards    *delivery.Service[forwarded, forwardAnswer]
	txns        *coordinator.Coordinator
	cluster     func(context.Context) txn.Cluster
	timers      *deadline.Timers
	doubts      *doubts.Set
	logTimes    sync.Map        // shard.GID -> logTime
	flushes     sync.Map        // flushTarget -> *flushPass
	flushCounts []atomic.Uint64 // by shard, as last heard; see kv.GuardedFlush

	ctx context.Context // ends with Close
}

// Open starts a router.
func Open(c Config) (*Router, error) {
	if err := c.check(); err != nil {
		return nil, fmt.Errorf("router: %w", err)
	}
	r := &Router{cfg: c, flushCounts: make([]atomic.Uint64, c.Shards)}
	r.dispatcher = delivery.Open(c.Table, c.Shards, c.Self, c.Timeout, c.MaySend)
	r.ctx = r.dispatcher.Context()
	r.timers = deadline.NewTimers(r.ctx, c.Timeout)
	r.doubts = doubts.New(r.dispatcher)
	readSet := reads.New(r.dispatcher, reads.Config{
		Self: c.Self, Timeout: c.Timeout, Table: c.Table, Sender: c.Sender, Waves: c.Waves, Metrics: reads.Metrics(c.Metrics),
		FollowerReads: c.FollowerReads, MaxStaleness: c.MaxStaleness, Balance: c.Balance, HasWaves: r.hasWaves, Rereads: r.rereads,
	})
	r.lanes = lanes.New(r.dispatcher, readSet, lanes.Config{
		Shards: c.Shards, Timeout: c.Timeout, Lanes: c.Lanes, Origin: c.Origin, Sender: c.Sender, Pending: c.Pending, Caches: c.Caches,
		Redirect: r.redirect, Record: r.record, DropReply: r.dropReply,
	})
	r.scanner = scan.New(r.dispatcher, c.Sender.Walk)
	r.pins = delivery.NewService(r.dispatcher, pinProtocol{r})
	r.forwards = delivery.NewService(r.dispatcher, forwardProtocol{})
	r.cluster = txnclient.New(r.dispatcher, c.Sender, c.Querier, c.Table.Hosts, c.ClusterVersion, c.Caches).Cluster
	r.txns = coordinator.New(c.Origin, r.cluster, c.LookedUp)
	c.Commits.TakeTotalsFrom(r.txns.Totals)
	return r, nil
}

// Close ends what is under way: commands in doubt are answered -TIMEOUT, the
// others as not executed. It waits for its goroutines.
func (r *Router) Close() error {
	r.txns.Close()
	r.dispatcher.Close()
	return nil
}
