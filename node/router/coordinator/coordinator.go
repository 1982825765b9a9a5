// Package coordinator runs the transactions of a node's clients. It queues those that
// share keys, commits them in batches, retries after conflicts, and finishes what other
// coordinators have left behind. The protocol is in internal/txn.
//
// It keeps nothing on disk, and knows neither connections nor how groups are reached.
package coordinator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"shardkv/internal/base/waitlist"
	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/router/deadline"
	"shardkv/node/router/spanning"
)

const (
	cleanupTimeout = 2 * time.Second // of one step that releases locks
	closeGrace     = 500 * time.Millisecond
)

var (
	errLate   = kv.NewError(kv.Unavailable, "TRYAGAIN not executed within the client timeout: the request is too slow, or the node is overloaded")
	errQueued = kv.NewError(kv.Unavailable, "TRYAGAIN overloaded: earlier transactions on the same keys took until the client timeout")
)

// Coordinator runs transactions. It is also a prometheus.Collector.
type Coordinator struct {
	*metrics
	cluster      func(context.Context) txn.Cluster
	lookedUp     func(kv.Lookups)
	origin       uint64
	attempts     atomic.Uint64
	lanes        *lanes
	receiptLanes receiptLanes        // of the transactions that this node forwards
	now          func() int64        // see txn.Plan.Now
	large        *semaphore.Weighted // see window.go
	huge         *semaphore.Weighted // of the commits beyond commitUnderWay, which stay in their window for long
	advances     atomic.Uint64       // of large attempts
	queues       queues
	pools        sync.Map // poolKey -> *pool
	spanning     *spanning.Runner
	advisor      spanning.Advisor
	orphans      orphans
	forgets      forgets
	cleanups     wake.Timeouts

	mu     sync.Mutex
	closed bool
	tasks  sync.WaitGroup
	ctx    context.Context
	cancel context.CancelFunc
}

// New returns a Coordinator. origin is that of this process's lanes, and cluster returns
// a txn.Cluster whose calls end with a context. lookedUp is optional.
func New(origin uint64, cluster func(context.Context) txn.Cluster, lookedUp func(kv.Lookups)) *Coordinator {
	start := time.Now()
	c := &Coordinator{
		metrics: newMetrics(), cluster: cluster, lookedUp: lookedUp, origin: origin,
		lanes: &lanes{origin: origin}, large: semaphore.NewWeighted(windowBytes), huge: semaphore.NewWeighted(windowBytes),
		now: func() int64 { return time.Since(start).Milliseconds() },
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.spanning = spanning.NewRunner(c.ctx, forSpanning{c}, &c.advisor)
	return c
}

// Close gives finished transactions a moment to release their locks.
func (c *Coordinator) Close() {
	c.flushForgets()
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	defer time.AfterFunc(closeGrace, c.cancel).Stop()
	c.tasks.Wait()
	c.cancel()
}

func (c *Coordinator) newOwner() txn.Owner {
	return txn.Owner{Origin: c.origin, Num: c.attempts.Add(1)}
}

// background runs a task that no client waits for.
func (c *Coordinator) background(task func(txn.Cluster)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.tasks.Go(func() { task(stepwise{c.forCleanup(), c}) })
	}
}

// cleanUp runs a task of an attempt that has ended. If it fails, Recover makes up for it.
func (c *Coordinator) cleanUp(task func(txn.Cluster) error) {
	c.background(func(cluster txn.Cluster) { _ = task(laterForgets{cluster, c}) })
}

func (c *Coordinator) forCleanup() txn.Cluster {
	return c.cluster(c.cleanups.Context(c.ctx, cleanupTimeout*7/8, cleanupTimeout))
}

// stepwise gives each Send its own time, since a transaction in parts takes any number of them.
type stepwise struct {
	txn.Cluster
	c *Coordinator
}

func (s stepwise) Send(steps []txn.Step) []error { return s.c.forCleanup().Send(steps) }

// job is a transaction on its way. The goroutine that runs its batch owns it.
type job struct {
	ctx       context.Context
	keys      []kv.Key
	shared    []kv.Key
	batchable bool
	readOnly  bool
	noTouch   bool
	noRetry   bool
	large     bool  // its request is, so few of its kind can wait at once
	began     int64 // see txn.Plan.Began
	receipt   *txn.Receipt
	watches   []txn.Watch
	body      func(context.Context, *txn.Tx) (kv.Reply, error)

	contended func([]kv.Key) // see Request

	result    txn.Result
	kept      int64          // bytes that the body took for its result in the present attempt
	behind    bool           // it has waited for a large transaction
	mayRejoin bool           // once after each such wait, so that a job which fails its batches ends up alone
	ahead     deadline.Ahead // in all its batches
	slow      bool           // a run of its body took longer than slowBody
	metWalk   bool           // an attempt of it has walked, and was lost to others
	state     jobState
	place     waitlist.Place // in its queue
	turn      chan []*job    // a batch to run, or nil once another goroutine is done with the job
}

type jobState uint8

const (
	pending  jobState = iota // may run in a batch
	executed                 // has a result that the attempt has yet to confirm
	isolated                 // must run alone
	finished
)

// Run runs a transaction until the deadline of ctx; see Session.
func (c *Coordinator) Run(ctx context.Context, r Request) (kv.Reply, error) {
	keys := slices.Clone(r.Keys)
	for _, w := range r.Watches {
		keys = append(keys, w.Key)
	}
	body := func(ctx context.Context, tx *txn.Tx) (kv.Reply, error) {
		tx.Guard(func(cmd kv.Command) error {
			if ctx.Err() != nil { // commands on what has been read would not notice
				return txn.Refusal(errLate.Error())
			}
			if r.Guard != nil {
				return r.Guard(ctx, cmd)
			}
			return nil
		})
		if r.Confined {
			tx.Confine(r.Keys)
		}
		reply, err := r.Body(ctx, tx)
		if err == nil && r.Receipt != nil && !tx.FitsReceipt(reply.Data) {
			return kv.Reply{}, txn.ErrReceipts
		}
		return reply, err
	}
	reply, err := c.run(&job{
		ctx: ctx, keys: keys, shared: r.Shared, batchable: r.Batchable && !r.ReadOnly, readOnly: r.ReadOnly, noRetry: r.NoRetry, large: r.Large(),
		watches: r.Watches, receipt: r.Receipt, body: body, contended: r.Contended, noTouch: r.NoTouch,
	})
	if errors.Is(err, txn.ErrStandby) {
		reply, err = c.replay(ctx, r)
	}
	c.countRequest(r, err)
	return reply, err
}

// replay runs a request that a closed shard has refused, and lets it read only its idempotency records.
// So a repeated ONCE gets its stored reply, and its client does not run it again at the other site.
func (c *Coordinator) replay(ctx context.Context, r Request) (kv.Reply, error) {
	records := slices.DeleteFunc(slices.Concat(r.Keys, r.Shared), func(key kv.Key) bool { return !key.IsRecord() })
	if len(records) == 0 {
		return kv.Reply{}, txn.ErrStandby
	}
	body := func(ctx context.Context, tx *txn.Tx) (kv.Reply, error) {
		tx.Guard(func(cmd kv.Command) error {
			if cmd.Op != kv.OpGet || !cmd.AllKeys()[0].IsRecord() {
				return txn.ErrStandby
			}
			return nil
		})
		return r.Body(ctx, tx)
	}
	return c.run(&job{ctx: ctx, keys: records, readOnly: true, noRetry: r.NoRetry, body: body})
}

// Watch begins to watch keys; see Session.
func (c *Coordinator) Watch(ctx context.Context, keys []kv.Key) ([]txn.Watch, error) {
	watches := make([]txn.Watch, len(keys))
	_, err := c.run(&job{ctx: ctx, keys: slices.Clone(keys), body: func(_ context.Context, tx *txn.Tx) (kv.Reply, error) {
		for i, key := range keys {
			watches[i] = tx.Watch(key)
		}
		return kv.Reply{}, nil
	}})
	if err != nil {
		return nil, err
	}
	return watches, nil
}

func (c *Coordinator) run(j *job) (kv.Reply, error) {
	j.keys, j.result.Err = distinct(j.keys), errLate
	j.began = time.Now().UnixMicro()
	if err := txn.CheckKeys(append(slices.Clip(j.keys), j.shared...)); err != nil {
		j.result.Err, j.state = err, finished
	}
	if j.state == pending && j.readOnly { // readers do not conflict, so they queue only after a failure
		_ = c.newBatch(j).attempt(j.ctx)
	}
	if j.state == pending && len(j.keys) == 0 && !j.readOnly {
		c.findKeys(j)
	}
	if j.state == pending && len(j.keys) > 0 && !j.needsTurn() {
		c.queues.run(j, c.runQueued)
	}
	if j.state != finished && j.needsTurn() {
		j.state = pending
		j.keys = append(j.keys, txn.Turn)
		c.queues.run(j, c.runShared)
	}
	if j.state != finished {
		c.runAlone(j)
	}
	if j.behind && errors.Is(j.result.Err, txn.ErrBusy) { // the next of them had just taken the lock
		j.result.Err = txn.ErrBehind
	}
	c.countOutcome(j.result.Err)
	if c.lookedUp != nil {
		c.lookedUp(j.result.Lookups)
	}
	return j.result.Reply, j.result.Err
}

// needsTurn says whether a job has yet to join the queue of those that walk, which then share their holds.
func (j *job) needsTurn() bool { return j.metWalk && !j.slow && !slices.Contains(j.keys, txn.Turn) }

// findKeys makes one attempt of a job without declared keys. If that meets others, the job
// queues for the keys that it has used.
func (c *Coordinator) findKeys(j *job) {
	b := c.newBatch(j)
	if err := b.attempt(j.ctx); contended(err) && len(b.used) <= fewKeys {
		j.keys = b.used
	} else if j.state == pending {
		c.retryAlone(j, b)
	}
}

func distinct(keys []kv.Key) []kv.Key {
	seen := make(map[kv.Key]bool, len(keys))
	return slices.DeleteFunc(keys, func(key kv.Key) bool {
		again := seen[key]
		seen[key] = true
		return again
	})
}
