// Package spanning runs the wide batches that span groups or have watches. It chooses their home,
// lets waiting ones share a commit, and leaves those on contended keys to transactions, which can
// queue for keys. Nothing here affects safety; the protocol is txn.SharedCommit.
package spanning

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/internal/deadline"
)

// maxRefusals is how often a batch meets locks or reservations before its keys are left to transactions.
const maxRefusals = 3

// ErrRefused says that a batch has not taken effect, and must run as a transaction.
var ErrRefused = errors.New("ERR the commands cannot share a batch")

// Coordinator is what a Runner shares with the node's transactions.
type Coordinator interface {
	// Cluster returns a txn.Cluster whose calls end with a context.
	Cluster(context.Context) txn.Cluster
	// TakeID waits for a free lane. Finish must follow.
	TakeID(context.Context) (txn.ID, error)
	// Finish counts an attempt of so many batches, frees its lane, and begins to release its locks.
	Finish(id txn.ID, s *txn.SharedCommit, batches int, outcome error)
}

// Runner runs the spanning batches of a node.
type Runner struct {
	ctx         context.Context
	coordinator Coordinator
	contention  contention
	stamps      stamps
	pools       pools
}

// NewRunner returns a Runner that works until ctx ends.
func NewRunner(ctx context.Context, c Coordinator) *Runner {
	return &Runner{ctx: ctx, coordinator: c, contention: contention{seed: maphash.MakeSeed()}}
}

// Request is commands that take effect together.
type Request struct {
	Commands []kv.Command
	Watches  []txn.Watch // the request is refused if one has changed
	NoRetry  bool        // it is refused at any failure, since its commands may also run one by one
}

// job is a Request on its way. The goroutine that runs its commit owns it.
type job struct {
	ctx      context.Context
	batch    *txn.SpanningBatch
	size     size
	noRetry  bool
	repeated []uint64    // the hashes of its commands that probably change nothing
	turn     chan []*job // a commit to run, or nil once another goroutine is done with the job

	// The outcome of its last attempt.
	err     error
	shared  bool        // with other jobs
	refused []shard.GID // by these groups
}

// Run returns the replies of a request, ErrRefused, or an error whose text is the client's reply.
// ctx must have a deadline.
func (r *Runner) Run(ctx context.Context, req Request) ([]kv.Reply, error) {
	probing, cancel := beforeCommit(ctx, req.NoRetry)
	defer cancel()
	cluster := r.coordinator.Cluster(probing)
	batch, ok := txn.Divide(cluster, req.Commands, req.Watches)
	if !ok {
		return nil, ErrRefused
	}
	j := &job{ctx: ctx, batch: batch, noRetry: req.NoRetry, size: sizeOf(req.Commands), repeated: r.contention.repeated(req.Commands)}
	home, ok := r.contention.home(j)
	if !ok {
		return nil, ErrRefused
	}
	j.err = r.stamps.set(cluster, batch, !req.NoRetry)
	if j.err == nil {
		r.attempt(j, home, len(req.Watches) > 0)
	}
	switch {
	case j.err == nil:
		return batch.Replies(), nil
	case errors.Is(j.err, txn.ErrInDoubt), ctx.Err() != nil && !req.NoRetry:
		return nil, j.err
	}
	return nil, ErrRefused
}

// attempt tries a job for as long as that promises more than a transaction. One with watches
// shares no commit, since a group checks them before any command.
func (r *Runner) attempt(j *job, home shard.GID, watched bool) {
	if watched {
		r.commit(home, j)
	} else {
		r.pools.of(home).run(j, func(jobs []*job) { r.commit(home, jobs...) })
	}
	failedWithOthers := j.shared && j.err != nil && !errors.Is(j.err, txn.ErrInDoubt)
	if failedWithOthers && (j.ctx.Err() != nil || !r.commitAlone(j)) {
		return
	}
	if watched && errors.Is(j.err, txn.ErrConflict) {
		r.contention.avoid(j) // a transaction finds a changed watch without a log entry
	}
	r.retryWhileBusy(j)
}

func (r *Runner) retryWhileBusy(j *job) {
	for refusals := 1; errors.Is(j.err, txn.ErrBusy) && j.ctx.Err() == nil; refusals++ {
		if !r.contention.noteRefusal(j, refusals == 1) {
			return // somebody changes a key for once, for which a transaction can wait
		}
		if refusals == maxRefusals || len(j.batch.Shares) == 1 {
			r.contention.avoid(j)
			return
		}
		if !r.commitAlone(j) {
			return
		}
	}
}

func (j *job) refusedShares(yield func(*txn.Share) bool) {
	for i := range j.batch.Shares {
		share := &j.batch.Shares[i]
		if slices.Contains(j.refused, share.Group) && !yield(share) {
			return
		}
	}
}

// commitAlone makes one attempt, or returns false if a job's keys have turned out to be contended.
func (r *Runner) commitAlone(j *job) bool {
	home, ok := r.contention.home(j)
	if ok {
		r.commit(home, j)
	}
	return ok
}

// commit makes one attempt, and gives each job its outcome.
func (r *Runner) commit(home shard.GID, jobs ...*job) {
	refused, err := r.runPhases(home, jobs)
	for _, j := range jobs {
		j.err = err
		j.refused = refused
		j.shared = len(jobs) > 1
		if err == nil {
			r.stamps.learn(j.batch)
		}
	}
	if !errors.Is(err, txn.ErrBusy) {
		r.stamps.doubt(refused)
	}
}

func (r *Runner) runPhases(home shard.GID, jobs []*job) (refused []shard.GID, err error) {
	ctx := slices.MaxFunc(jobs, byDeadline).ctx // an earlier one would put the others in doubt before their time
	if len(jobs) > 1 {                          // no client may cancel the others
		shared := deadline.Like(r.ctx, ctx)
		defer shared.Stop()
		ctx = shared
	}
	noRetry := len(jobs) > 1 || jobs[0].noRetry
	preparing, cancel := beforeCommit(ctx, noRetry)
	defer cancel()
	id, err := r.coordinator.TakeID(preparing)
	if err != nil {
		return nil, err
	}
	batches := make([]*txn.SpanningBatch, len(jobs))
	for i, j := range jobs {
		batches[i] = j.batch
	}
	s := txn.NewSharedCommit(id, home, batches...)
	if noRetry {
		s.NoRetry()
	}
	err = s.Prepare(r.coordinator.Cluster(preparing))
	if err == nil {
		err = s.Commit(r.coordinator.Cluster(ctx))
	}
	r.coordinator.Finish(id, s, len(jobs), err)
	if _, refused := errors.AsType[txn.Refusal](err); refused && len(jobs) > 1 {
		err = txn.ErrUnprepared // the reason may concern only another job
	}
	return s.Refused(), err
}

// beforeCommit returns the context of what can be given up without doubt. Commands that can go on
// one by one must not wait long for a group that only some of them need.
func beforeCommit(ctx context.Context, noRetry bool) (context.Context, context.CancelFunc) {
	if !noRetry {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, slowCommit)
}

func byDeadline(a, b *job) int {
	first, _ := a.ctx.Deadline()
	second, _ := b.ctx.Deadline()
	return first.Compare(second)
}
