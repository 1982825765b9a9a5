package coordinator

import (
	"context"
	"errors"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/local/budget"
	"shardkv/node/router/deadline"
)

const (
	// A batch starts no further body after batchTime or with batchBytes. A body that
	// still runs after interruptAfter is stopped, and runs again alone.
	batchTime      = 50 * time.Millisecond
	batchBytes     = 1 << 20
	interruptAfter = 250 * time.Millisecond

	// A batch that starts with less than lateStart left gets a whole timeout. Behind a long queue for a key,
	// every commit would otherwise end in doubt. No gate prevents that queue, since other keys must not wait for it.
	lateStart = time.Second

	longestPause = 50 * time.Millisecond

	errCopyTooSlow txn.Refusal = "ERR the key could not be copied or renamed within ten minutes: move its elements in batches"
)

// batch is jobs that run in one attempt, each on the writes of those before.
type batch struct {
	c    *Coordinator
	jobs []*job
	plan txn.Plan
	used []kv.Key // by the last attempt that ran a body

	mayCommit func(*txn.Attempt) bool // optional; see runPooled

	memory        memory    // of the present attempt
	walkID        lazyID    // likewise
	largeFailures int       // attempts that made progress in vain
	failedAt      time.Time // the last of those
	ahead         deadline.Ahead
}

func (c *Coordinator) newBatch(jobs ...*job) *batch {
	writes := slices.ContainsFunc(jobs, func(j *job) bool { return !j.readOnly })
	plan := txn.Plan{ReadOnly: !writes, Began: jobs[0].began, Now: c.now}
	for _, j := range jobs {
		if j.batchable {
			plan.Idle = c.advisor.AppendIdle(plan.Idle, j.keys)
		}
	}
	return &batch{c: c, jobs: slices.Clone(jobs), plan: plan}
}

func contended(err error) bool { return errors.Is(err, txn.ErrConflict) || errors.Is(err, txn.ErrBusy) }

// runQueued runs the jobs whose turn has come in their queue. A job that is the only one there may join a pool.
func (c *Coordinator) runQueued(jobs []*job) {
	if len(jobs) == 1 {
		if p := c.poolOf(jobs[0]); p != nil {
			p.run(jobs[0], c.runPooled, func() { c.runShared(jobs) })
			return
		}
	}
	c.runShared(jobs)
}

// runShared retries a batch through contention only. Any other failure may be due to
// one job, so each then goes on alone. Jobs that had no room stay pending.
func (c *Coordinator) runShared(jobs []*job) {
	ctx, stop := c.sharedContext(jobs)
	defer stop()
	b := c.newBatch(jobs...)
	err := b.attempt(ctx)
	for contended(err) && ctx.Err() == nil && !slices.ContainsFunc(b.jobs, (*job).needsTurn) {
		err = b.attempt(ctx)
	}
	for _, j := range jobs {
		switch {
		case err == nil || j.state != pending:
		case !errors.Is(err, txn.ErrReceipts):
			j.state = isolated
		case j.receipt != nil: // Its sender runs it, and the others can go on together.
			j.result = txn.Result{Err: err}
			j.state = finished
		}
	}
}

// sharedContext returns the context of a batch, which no client may cancel for the others.
func (c *Coordinator) sharedContext(jobs []*job) (ctx context.Context, stop func()) {
	ctx = slices.MaxFunc(jobs, byDeadline).ctx // an earlier one would put the others in doubt before their time
	end, ok := ctx.Deadline()
	if !ok || len(jobs) == 1 {
		return ctx, func() {}
	}
	shared := deadline.Like(c.ctx, ctx)
	if time.Until(end) < lateStart {
		deadline.Progress(shared, 1)
	}
	detach := shared.CancelWithAll(contextsOf(jobs))
	return shared, func() {
		detach()
		shared.Stop()
	}
}

func contextsOf(jobs []*job) []context.Context {
	contexts := make([]context.Context, len(jobs))
	for i, j := range jobs {
		contexts[i] = j.ctx
	}
	return contexts
}

func byDeadline(a, b *job) int {
	first, _ := a.ctx.Deadline()
	second, _ := b.ctx.Deadline()
	return first.Compare(second)
}

// runAlone retries a job until it is finished or its time is up.
func (c *Coordinator) runAlone(j *job) {
	j.state = pending
	c.retryAlone(j, c.newBatch(j))
}

func (c *Coordinator) retryAlone(j *job, b *batch) {
	for pause := time.Millisecond; j.state == pending; {
		if err := b.attempt(j.ctx); j.state == pending && !contended(err) {
			wake.Sleep(j.ctx, max(pause, b.ahead.Pause()))
			pause = min(2*pause, longestPause)
		} else if j.state == pending && j.mayRejoin && !j.slow {
			c.rejoin(j, b.used)
		}
	}
}

// attempt runs the pending jobs once.
func (b *batch) attempt(ctx context.Context) error {
	keys := b.keys()
	if len(b.jobs) == 0 {
		return nil
	}
	c := b.c
	start, large, timed := time.Now(), false, ctx
	b.plan.Memory, b.plan.Progress = &b.memory, func(timeouts int) {
		large = true
		c.advances.Add(1)
		b.extend(timed, timeouts)
	}
	if b.jobs[0].large {
		ctx = b.patiently(timed)
	}
	b.memory = memory{ctx: ctx, lease: budget.From(b.jobs[0].ctx), shared: len(b.jobs) > 1}
	b.plan.NoTouch = !slices.ContainsFunc(b.jobs, func(j *job) bool { return !j.noTouch })
	b.plan.HoldID = txn.ID{}
	if b.plan.WantsHolds() {
		b.plan.HoldID = c.lanes.take()
		defer c.lanes.put(b.plan.HoldID)
	}
	b.walkID = lazyID{lanes: c.lanes}
	b.plan.IDs = &b.walkID
	defer b.walkID.release()
	a := txn.Begin(c.cluster(ctx), c.newOwner(), b.plan, keys)
	took := b.runBodies(ctx, a)
	if a.Copies() {
		ctx = b.patiently(timed)
		b.memory.ctx = ctx
	}
	var err error = errLate
	if b.mayCommit == nil || b.mayCommit(a) {
		err = c.commit(ctx, a)
	}
	if errors.Is(err, txn.ErrBehind) {
		err = b.follow(a.Ahead())
	} else if a.Copies() && contended(err) && time.Since(start) >= shard.LaneTTL*time.Millisecond {
		err = errCopyTooSlow // its stamps have expired, as those of a retry would
	}
	for _, task := range a.Finish() {
		c.cleanUp(task)
	}
	if a.Err() == nil && slices.ContainsFunc(b.jobs, func(j *job) bool { return j.batchable }) {
		b.plan.Idle = c.advisor.NoteAttempt(a)
	}
	c.countAttempt(a, b.executed(), err)
	if !b.plan.ReadOnly {
		c.countSpanning(a, b.executed(), err)
	}
	for _, j := range b.jobs {
		if j.contended != nil && contended(err) && b.mayCommit == nil { // A pool cannot tell whose keys they were.
			j.contended(j.keys)
		}
		j.metWalk = j.metWalk || a.Walked() && contended(err)
		b.settle(j, err)
		b.memory.handOver(j, err == nil)
	}
	b.memory.lease.Shrink(b.memory.taken)
	if err != nil {
		if large {
			took = time.Since(start)
			b.countLargeFailure(err)
		}
		b.plan = b.plan.After(err, int(took.Milliseconds()))
		if used := a.Used(); len(used) > 0 || !contended(err) {
			b.used = used
		}
	}
	return err
}

func (b *batch) executed() (jobs int) {
	for _, j := range b.jobs {
		if j.state == executed {
			jobs++
		}
	}
	return jobs
}

// keys drops the jobs that are over, and returns the keys to read ahead for the others.
func (b *batch) keys() (keys []kv.Key) {
	b.jobs = slices.DeleteFunc(b.jobs, func(j *job) bool {
		if j.ctx.Err() != nil {
			j.state = finished
		}
		return j.state != pending
	})
	b.plan.Shared = nil
	for _, j := range b.jobs {
		keys, b.plan.Shared = append(keys, j.keys...), append(b.plan.Shared, j.shared...)
	}
	return append(append(keys, b.plan.Shared...), b.used...)
}

// runBodies returns the time of the bodies that succeeded. An endless one must not
// lengthen the next lease.
func (b *batch) runBodies(ctx context.Context, a *txn.Attempt) (took time.Duration) {
	if len(b.jobs) > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, interruptAfter)
		defer cancel()
	}
	ctx = budget.With(ctx, b.memory.lease)
	start, size, kept := time.Now(), a.Size(), b.memory.kept()
	for i, j := range b.jobs {
		if a.Err() != nil || i > 0 && (time.Since(start) > batchTime || a.Size()-size > batchBytes || b.memory.kept()-kept > batchBytes) {
			break
		}
		if j.ctx.Err() != nil { // its client has left while the keys were read
			continue
		}
		if j.receipt != nil && !a.TakesReceipt(j.receipt) { // it stays pending for the next batch
			continue
		}
		before, began := b.memory.kept(), time.Now()
		result := a.Run(j.watches, func(tx *txn.Tx) (kv.Reply, error) { return j.body(ctx, tx) })
		j.kept = b.memory.kept() - before
		j.slow = j.slow || time.Since(began) > slowBody
		if result.Err == nil || a.Err() != nil {
			took = time.Since(start)
		}
		if result.Err != nil && (ctx.Err() != nil || b.memory.impatient(result.Err)) {
			j.state = isolated
		} else if a.Err() == nil {
			j.result, j.state = result, executed
			j.addReceipt(a)
		}
	}
	return took
}

func (j *job) addReceipt(a *txn.Attempt) {
	if j.receipt != nil && j.result.Wrote {
		receipt := *j.receipt
		receipt.Reply = j.result.Reply.Data
		a.AddReceipt(receipt)
	}
}

func (c *Coordinator) commit(ctx context.Context, a *txn.Attempt) error {
	if !a.Logged() {
		return a.Validate()
	}
	if window, bytes := c.windowOf(a); bytes >= largeCommit && ctx.Err() == nil {
		if !c.enterWindow(ctx, a, window, bytes) {
			return errLargeCommits
		}
		defer window.Release(bytes)
	}
	if ctx.Err() != nil {
		return errLate
	}
	id := c.lanes.take()
	defer c.lanes.put(id)
	return a.Commit(id)
}

// settle gives a job the outcome of an attempt. A job that stays pending keeps the
// error as its reply for when the time is up.
func (b *batch) settle(j *job, err error) {
	ran := j.state == executed
	_, refused := errors.AsType[txn.Refusal](err)
	switch {
	case j.state == isolated, err == nil && !ran:
	case err == nil:
		j.state = finished
	case ran && j.result.Err != nil && j.receipt != nil: // its sender runs it again anyway
		j.state = finished
	case refused && len(b.jobs) == 1, errors.Is(err, txn.ErrInDoubt) && ran && j.result.Wrote:
		j.result, j.state = txn.Result{Err: err}, finished
	case j.noRetry && !contended(err) && len(b.jobs) == 1:
		j.result, j.state = txn.Result{Err: errLate}, finished
	case ran && j.result.Err != nil:
		j.state = pending
	case refused, errors.Is(err, txn.ErrInDoubt):
		j.result, j.state = txn.Result{Err: errLate}, pending
	case ran || j.ctx.Err() == nil: // an attempt that was cut short tells less than the last
		j.result, j.state = txn.Result{Err: err}, pending
	}
}
