package spanning

import (
	"errors"
	"slices"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

const (
	// While fewer than fewJobs are under way, a job waits for nobody.
	fewJobs = 4
	// slowCommit is how long jobs wait for a lane, a stamp or a late group if they could go on without it.
	slowCommit = time.Second

	// The limits of a shared commit, whose steps must fit a log entry of the usual size.
	maxJobs     = 256
	maxCommands = 512
	maxBytes    = 128 << 10
	maxWeight   = 1 << 20

	// One locked key refuses a whole commit. So a refusal halves the number of jobs in the next ones,
	// and each success adds so many.
	limitStep = 0.25

	maxPools = 4096
)

type size struct{ commands, bytes, weight int }

func sizeOf(cmds []kv.Command) (s size) {
	for _, cmd := range cmds {
		s = s.plus(size{1, cmd.Size(), cmd.Weight()})
	}
	return s
}

func (s size) plus(o size) size {
	return size{s.commands + o.commands, s.bytes + o.bytes, s.weight + o.weight}
}

func (s size) fits() bool {
	return s.commands <= maxCommands && s.bytes <= maxBytes && s.weight <= maxWeight
}

// route is what jobs must have in common to share a commit.
type route struct {
	home   shard.GID // so a commit in doubt concerns only jobs with keys there
	late   shard.GID // a participant that would delay other jobs, or 0
	caches kv.DBSet  // in which the Commit may wait for eviction

	pipelines bool
	queued    bool // the commits of pipelines run one at a time in the whole cluster
}

type pools struct {
	mu      sync.Mutex
	byRoute map[route]*pool
}

func (ps *pools) of(via route) *pool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.byRoute == nil || len(ps.byRoute) == maxPools {
		ps.byRoute = map[route]*pool{} // A pool that is dropped still finishes its jobs.
	}
	if ps.byRoute[via] == nil {
		ps.byRoute[via] = &pool{via: via, limit: maxJobs}
	}
	return ps.byRoute[via]
}

// pool gathers jobs for shared commits. A commit starts once as many jobs wait as are under way,
// and runs on the goroutine of its first job.
type pool struct {
	via route

	mu       sync.Mutex
	waiting  []*job
	size     size    // of the waiting jobs, which always fit one commit
	underWay int     // jobs
	limit    float64 // of the jobs in a commit
}

// join returns the jobs of a commit that the caller must run, its own first. It returns nil once
// another goroutine has given the job the outcome of one attempt.
func (p *pool) join(j *job) []*job {
	j.turn = make(chan []*job, 1)
	p.add(j)
	return p.await(j)
}

// topUp adds the jobs that have come since a commit was formed, if they fit.
func (p *pool) topUp(jobs []*job) []*job {
	p.mu.Lock()
	defer p.mu.Unlock()
	total := p.size
	for _, j := range jobs {
		total = total.plus(j.size)
	}
	if !total.fits() {
		return jobs
	}
	return append(jobs, p.takeWaiting()...)
}

// run runs a commit, which holds up others for at most timeout.
func (p *pool) run(jobs []*job, timeout time.Duration, commit func()) {
	timer := time.AfterFunc(timeout, func() { p.release(len(jobs)) })
	commit()
	if !p.via.pipelines { // They queue instead.
		p.adapt(len(jobs), jobs[0].err)
	}
	for _, other := range jobs[1:] {
		other.turn <- nil
	}
	if timer.Stop() {
		p.release(len(jobs))
	}
}

func (p *pool) add(j *job) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.size.plus(j.size).fits() {
		p.start()
	}
	p.waiting = append(p.waiting, j)
	p.size = p.size.plus(j.size)
	p.startIfDue()
}

// await returns the commit that a job's goroutine must run, or nil.
func (p *pool) await(j *job) []*job {
	select {
	case jobs := <-j.turn:
		return jobs
	case <-j.ctx.Done():
	}
	p.mu.Lock()
	if at := slices.Index(p.waiting, j); at >= 0 {
		p.waiting = slices.Delete(p.waiting, at, at+1)
		j.err = txn.ErrUnprepared
		j.turn <- nil
	}
	p.mu.Unlock()
	return <-j.turn
}

func (p *pool) adapt(jobs int, outcome error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if outcome == nil {
		p.limit = min(p.limit+limitStep, maxJobs)
	} else if !errors.Is(outcome, txn.ErrUnprepared) { // Smaller commits would make a slow group slower.
		p.limit = max(min(p.limit, float64(2*jobs))/2, 1)
	}
}

func (p *pool) release(jobs int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.underWay -= jobs
	p.startIfDue()
}

func (p *pool) startIfDue() {
	if p.via.queued && p.underWay > 0 {
		return
	}
	if p.underWay < fewJobs || len(p.waiting) >= min(p.underWay, int(p.limit)) {
		p.start()
	}
}

func (p *pool) start() {
	if jobs := p.takeWaiting(); len(jobs) > 0 {
		jobs[0].turn <- jobs
	}
}

func (p *pool) takeWaiting() []*job {
	jobs := p.waiting
	p.underWay += len(jobs)
	p.waiting = nil
	p.size = size{}
	return jobs
}
