// Package spanning runs the wide batches that span groups or have watches. It chooses their home,
// lets waiting ones share a commit, and leaves those on contended keys to transactions, which can
// queue for keys. Nothing here affects safety; the protocol is txn.SharedCommit.
package spanning

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

const (
	// maxRefusals is how often a batch meets locks or reservations before it becomes a transaction.
	maxRefusals = 5
	// A share counts as larger than another for each so many bytes.
	shareBytes = 16 << 10
)

// Refusal says that a batch has not taken effect, and must run as a transaction.
type Refusal struct{ Cause error }

func (r Refusal) Error() string { return r.Cause.Error() }

var errIndivisible = errors.New("ERR the commands cannot be divided among their groups")

// Coordinator is what a Runner shares with the node's transactions.
type Coordinator interface {
	// Cluster returns a txn.Cluster whose calls end with a context.
	Cluster(context.Context) txn.Cluster
	// NewOwner returns a name under which to queue for keys.
	NewOwner() txn.Owner
	// TakeID takes a lane. Finish must follow.
	TakeID() txn.ID
	// CleanUp runs a task in the background.
	CleanUp(func(txn.Cluster) error)
	// Finish counts an attempt of so many batches, frees its lane, and begins to release its locks.
	Finish(id txn.ID, s *txn.SharedCommit, batches int, outcome error)
}

// Runner runs the spanning batches of a node.
type Runner struct {
	ctx         context.Context
	coordinator Coordinator
	advisor     *Advisor
	seed        maphash.Seed
	stamps      stamps
	pools       pools
}

// NewRunner returns a Runner that works until ctx ends.
func NewRunner(ctx context.Context, c Coordinator, a *Advisor) *Runner {
	return &Runner{ctx: ctx, coordinator: c, advisor: a, seed: maphash.MakeSeed()}
}

// Request is commands that take effect together.
type Request struct {
	Commands []kv.Command
	Watches  []txn.Watch // the request is refused if one has changed
	NoRetry  bool        // it is refused at any failure, since its commands may also run one by one
	Pipeline bool        // the commands are together only to keep their order
	Caches   kv.DBSet    // to which the commands may add
}

// job is a Request on its way. The goroutine that runs its commit owns it.
type job struct {
	ctx      context.Context
	batch    *txn.SpanningBatch
	size     size
	noRetry  bool
	pipeline bool
	queued   bool // see route
	caches   kv.DBSet
	turn     chan []*job // a commit to run, or nil once another goroutine is done with the job

	// The outcome of its last attempt.
	err     error
	shared  bool        // with other jobs
	late    bool        // it needed a group that was known to be late
	refused []shard.GID // by these groups
}

// Run returns the replies of a request, a Refusal, or an error whose text is the client's reply.
// ctx must have a deadline.
func (r *Runner) Run(ctx context.Context, req Request) ([]kv.Reply, error) {
	batch, ok := txn.Divide(r.coordinator.Cluster(ctx), req.Commands, req.Watches)
	if !ok {
		return nil, Refusal{errIndivisible}
	}
	j := &job{ctx: ctx, batch: batch, noRetry: req.NoRetry, pipeline: req.Pipeline, size: sizeOf(req.Commands), caches: req.Caches}
	r.attempt(j, len(req.Watches) > 0)
	switch {
	case j.err == nil:
		return batch.Replies(), nil
	case errors.Is(j.err, txn.ErrInDoubt), ctx.Err() != nil && !req.NoRetry:
		return nil, j.err
	}
	return nil, Refusal{j.err}
}

// attempt tries a job for as long as that promises more than a transaction. One with watches
// shares no commit, since a group checks them before any command.
func (r *Runner) attempt(j *job, watched bool) {
	if j.pipeline {
		r.tryPipeline(j)
	} else {
		r.try(j, !watched)
	}
	if j.shared && !j.late && errors.Is(j.err, txn.ErrUnprepared) && j.ctx.Err() == nil {
		// The silent group now counts as late, which gives its jobs their own pool. If each
		// went on alone instead, an overloaded cluster would get many times the commits.
		r.try(j, true)
	}
	failedWithOthers := j.shared && j.err != nil && !errors.Is(j.err, txn.ErrInDoubt)
	gaveUpEarly := !j.noRetry && errors.Is(j.err, txn.ErrUnprepared)
	if (failedWithOthers || gaveUpEarly) && j.ctx.Err() == nil {
		r.try(j, false)
	}
	if watched && errors.Is(j.err, txn.ErrConflict) {
		r.advisor.noteGivenUp(j) // a transaction finds a changed watch without a log entry
	}
	if j.metLock() {
		r.retryWhileBusy(j, watched)
	}
}

// retryWhileBusy waits for those who have a job's keys, and tries again. As a transaction the job
// would reserve its keys, which would refuse the next jobs in turn and begin a lock convoy.
func (r *Runner) retryWhileBusy(j *job, watched bool) {
	waiting, cancel := context.WithTimeout(j.ctx, r.advisor.timeout(route{}))
	defer cancel()
	for refusals := 1; j.metLock(); refusals++ {
		r.advisor.noteRefusal(j)
		if _, ok := r.routeOf(j); !ok {
			return
		}
		if refusals == maxRefusals || watched && len(j.batch.Shares) == 1 || !r.awaitKeys(waiting, j) {
			r.advisor.noteGivenUp(j)
			return
		}
		r.try(j, false)
	}
}

// try makes one attempt, unless the job's keys are too contended or one of its groups is silent.
func (r *Runner) try(j *job, mayShare bool) {
	j.shared = false
	via, ok := r.routeOf(j)
	if !ok {
		j.err = txn.ErrBusy
		j.refused = nil
		return
	}
	j.err = r.stamp(j)
	switch {
	case j.err != nil:
	case mayShare:
		r.share(j, via)
	default:
		r.commit(via, j)
	}
}

// share makes an attempt together with other jobs.
func (r *Runner) share(j *job, via route) {
	p := r.pools.of(via)
	jobs := p.join(j)
	if jobs == nil {
		return
	}
	if via.queued {
		defer r.takeToken(via.caches)()
		jobs = p.topUp(jobs)
	}
	p.run(jobs, r.advisor.timeout(via), func() { r.commit(via, jobs...) })
}

// stamp does not wait long for a group if the job's commands can go on one by one.
func (r *Runner) stamp(j *job) error {
	ctx, cancel := timeoutIf(j.ctx, j.noRetry, slowCommit)
	defer cancel()
	return r.stamps.set(r.coordinator.Cluster(ctx), j.batch, !j.noRetry)
}

// awaitKeys says whether the keys of a refused job have become free. Unlike a retry, it logs nothing.
func (r *Runner) awaitKeys(ctx context.Context, j *job) bool {
	var queries []txn.Query
	for share := range j.refusedShares {
		queries = append(queries, share.Await(r.coordinator.NewOwner()))
	}
	for pause := time.Millisecond; ; pause *= 2 {
		answers, err := r.coordinator.Cluster(ctx).Query(queries)
		if err != nil {
			return false
		}
		if !slices.ContainsFunc(answers, func(a txn.Answer) bool { return a.Verdict != txn.OK }) {
			return true
		}
		if !wake.Sleep(ctx, pause) {
			return false
		}
	}
}

func (j *job) metLock() bool { return len(j.refused) > 0 && errors.Is(j.err, txn.ErrBusy) }

func (j *job) refusedShares(yield func(*txn.Share) bool) {
	for i := range j.batch.Shares {
		share := &j.batch.Shares[i]
		if slices.Contains(j.refused, share.Group) && !yield(share) {
			return
		}
	}
}

func (r *Runner) routeOf(j *job) (_ route, ok bool) {
	return r.advisor.routeOf(j, slices.MaxFunc(j.batch.Shares, r.compareAsHome).Group)
}

// pushes says whether a share may wake blocked clients, who would meet its locks.
func pushes(s txn.Share) bool { return slices.ContainsFunc(s.Commands, kv.Command.Wakes) }

// compareAsHome ranks shares without contended keys. It prefers one that pushes, and then a large one,
// whose intent would be costly. Other groups have an order of this node's own, so that its jobs meet in few pools.
func (r *Runner) compareAsHome(a, b txn.Share) int {
	switch {
	case pushes(a) && !pushes(b):
		return 1
	case pushes(b) && !pushes(a):
		return -1
	}
	bySize := cmp.Compare(sizeOf(a.Commands).bytes/shareBytes, sizeOf(b.Commands).bytes/shareBytes)
	return cmp.Or(bySize, cmp.Compare(maphash.Comparable(r.seed, a.Group), maphash.Comparable(r.seed, b.Group)))
}
