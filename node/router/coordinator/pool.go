package coordinator

import (
	"math"
	"slices"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/router/deadline"
)

// An attempt costs as much as several small scripts. So while a group is busy, small jobs without
// a common key gather in a pool and share one attempt. They must not share their troubles: at
// a lock, a conflict, a slow body or an undeclared key, each job goes on by itself.
const (
	maxPooledKeys = 4 // of a job

	// While fewer than busyAttempts are under way, a job waits for nobody. Otherwise it waits
	// until one of those ends, gatherJobs have come, or gatherTime has passed.
	busyAttempts = 4
	gatherJobs   = 16
	gatherTime   = time.Millisecond

	// After an attempt that has failed, or needed slowPool to get to its commit, a pool gathers no
	// jobs for pauseFactor times as long as that attempt took. So troubles cost others little of their time.
	slowPool    = 5 * time.Millisecond
	pauseFactor = 20
	maxPause    = time.Second
	// It also pauses after so many jobs in a row have waited for nobody, as behind attempts that are stuck.
	maxLonely = 4
)

// poolKey is what jobs must have in common. A commit may wait for its group, and for the eviction in a cache.
type poolKey struct {
	group   shard.GID
	dbs     kv.DBSet
	noTouch bool
}

type pool struct {
	mu          sync.Mutex
	underWay    int // attempts
	next        *gathering
	pausedUntil time.Time
	lonely      int // gatherings of one job, in a row
}

// gathering is the jobs of one attempt, which runs on the goroutine of the first.
type gathering struct {
	jobs        []*job
	ready, done chan struct{}
}

// poolOf returns nil for a job that shares no attempt with strangers.
func (c *Coordinator) poolOf(j *job) *pool {
	troubled := j.slow || j.metWalk || j.behind
	if troubled || j.large || j.readOnly || j.batchable || len(j.watches) > 0 || len(j.keys)+len(j.shared) > maxPooledKeys {
		return nil
	}
	cluster := c.cluster(j.ctx)
	common := poolKey{noTouch: j.noTouch}
	for _, key := range slices.Concat(j.keys, j.shared) {
		op := txn.Op{Key: key}
		group := cluster.Group(op.Shard(cluster.Keys()))
		if common.group != 0 && common.group != group {
			return nil
		}
		common.group = group
		if key.DB != kv.FunctionDB {
			common.dbs.Add(key.DB)
		}
	}
	found, ok := c.pools.Load(common)
	if !ok {
		found, _ = c.pools.LoadOrStore(common, new(pool))
	}
	return found.(*pool)
}

// run has a job try one attempt with others, if the group is busy. If the job is still pending then, it calls alone.
func (p *pool) run(j *job, together func([]*job) (smooth bool), alone func()) {
	g, first := p.join(j)
	if first {
		defer p.leave()
	}
	switch {
	case g == nil:
	case first:
		p.await(g)
		if start := time.Now(); len(g.jobs) > 1 && !together(g.jobs) {
			p.pause(pauseFactor * time.Since(start))
		}
		close(g.done)
	default:
		<-g.done
	}
	if j.state == pending {
		alone()
	}
}

// join returns the gathering of a job, or nil if it need not wait. With first, the job stands for an attempt until leave.
func (p *pool) join(j *job) (g *gathering, first bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == nil && (p.underWay < busyAttempts || time.Now().Before(p.pausedUntil)) {
		p.underWay++
		return nil, true
	}
	if p.next == nil {
		p.next = &gathering{ready: make(chan struct{}), done: make(chan struct{})}
	}
	g = p.next
	g.jobs = append(g.jobs, j)
	first = len(g.jobs) == 1
	if len(g.jobs) == gatherJobs {
		p.start()
	}
	return g, first
}

// await returns once a gathering takes no more jobs.
func (p *pool) await(g *gathering) {
	timer := time.NewTimer(gatherTime)
	defer timer.Stop()
	select {
	case <-g.ready:
	case <-timer.C:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == g {
		p.start()
	}
	p.lonely++
	if len(g.jobs) > 1 {
		p.lonely = 0
	}
	if p.lonely >= maxLonely {
		p.pausedUntil = time.Now().Add(pauseFactor * gatherTime)
	}
}

func (p *pool) start() {
	close(p.next.ready)
	p.next = nil
	p.underWay++
}

func (p *pool) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.underWay--
	if p.next != nil && p.underWay < busyAttempts {
		p.start()
	}
}

func (p *pool) pause(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pausedUntil = time.Now().Add(min(d, maxPause))
}

// runPooled makes the one attempt of a gathering. It has batchTime to get to its commit, which
// then waits neither among large commits nor for a shard that moves.
func (c *Coordinator) runPooled(jobs []*job) (smooth bool) {
	shared, stop := c.sharedContext(jobs)
	defer stop()
	ctx := deadline.WithTimeout(shared, batchTime)
	defer ctx.Stop()
	start, quick := time.Now(), false
	b := c.newBatch(jobs...)
	b.plan.NoRetry = true
	b.mayCommit = func(a *txn.Attempt) bool {
		quick = time.Since(start) < slowPool
		deadline.Progress(ctx, math.MaxInt32) // From here on, only the clients' deadline counts.
		return a.Written() < largeCommit && a.Size() <= batchBytes && a.UsedOnlyDeclared()
	}
	return b.attempt(ctx) == nil && quick
}
