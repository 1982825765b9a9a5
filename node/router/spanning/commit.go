package spanning

import (
	"context"
	"errors"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/router/deadline"
)

// errRefusedTogether hides why a group has refused a shared commit, since that may concern only another job.
var errRefusedTogether = kv.NewError(kv.Unavailable, "TRYAGAIN the transaction did not commit within the client timeout")

// commit makes one attempt, and gives each job its outcome.
func (r *Runner) commit(via route, jobs ...*job) {
	refused, err := r.runPhases(via, jobs)
	for _, j := range jobs {
		j.err = err
		j.refused = refused
		j.shared = len(jobs) > 1
		j.late = via.late != 0
		if err == nil {
			r.stamps.learn(j.batch)
		}
	}
	if !errors.Is(err, txn.ErrBusy) {
		r.stamps.doubt(refused)
	}
}

func (r *Runner) runPhases(via route, jobs []*job) (refused []shard.GID, err error) {
	ctx := slices.MaxFunc(jobs, byDeadline).ctx // an earlier one would put the others in doubt before their time
	if len(jobs) > 1 {                          // no client may cancel the others
		shared := deadline.Like(r.ctx, ctx)
		defer shared.Stop()
		defer shared.CancelWithAll(contextsOf(jobs))()
		ctx = shared
	}
	batches := make([]*txn.SpanningBatch, len(jobs))
	for i, j := range jobs {
		batches[i] = j.batch
	}
	id := r.coordinator.TakeID()
	s := txn.NewSharedCommit(id, via.home, batches...)
	err = r.prepare(ctx, s, via, jobs)
	if err == nil {
		err = s.Commit(r.coordinator.Cluster(ctx))
	}
	if !errors.Is(ctx.Err(), context.Canceled) { // A client that hangs up tells nothing of the groups.
		r.advisor.noteSteps(s, via, err)
	}
	r.coordinator.Finish(id, s, len(jobs), err)
	if _, refused := errors.AsType[txn.Refusal](err); refused && len(jobs) > 1 {
		err = errRefusedTogether
	}
	return s.Refused(), err
}

// prepare runs the first phase, which can be given up without doubt. It does not wait long for a group
// while that holds up commands that do not need it, or keeps keys locked in another group.
func (r *Runner) prepare(ctx context.Context, s *txn.SharedCommit, via route, jobs []*job) error {
	shares := jobs[0].batch.Shares
	if divisible(jobs) {
		s.NoRetry()
	}
	timeout := r.advisor.timeout(via)
	preparing, cancel := timeoutIf(ctx, divisible(jobs) || len(shares) > 2, timeout)
	defer cancel()
	var probe <-chan error // It travels beside the Prepares, and so costs no time.
	if s.Distributed() && time.Since(r.stamps.lastAnswer(via.home)) > r.advisor.usualSilence() {
		home := slices.IndexFunc(shares, func(share txn.Share) bool { return share.Group == via.home })
		probe = r.startProbe(ctx, &shares[home])
	}
	if err := s.Prepare(r.coordinator.Cluster(preparing)); err != nil {
		return err
	}
	if probe != nil && !succeedsWithin(probe, timeout) {
		return s.Abort()
	}
	return nil
}

func contextsOf(jobs []*job) []context.Context {
	contexts := make([]context.Context, len(jobs))
	for i, j := range jobs {
		contexts[i] = j.ctx
	}
	return contexts
}

// divisible says whether the commands of a commit can also go on separately.
func divisible(jobs []*job) bool { return len(jobs) > 1 || jobs[0].noRetry }

func timeoutIf(ctx context.Context, limited bool, timeout time.Duration) (context.Context, context.CancelFunc) {
	if !limited {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

// startProbe asks whether the group of a share has a leader with a majority.
func (r *Runner) startProbe(ctx context.Context, share *txn.Share) <-chan error {
	q := share.Probe()
	q.Linearizable = true
	outcome := make(chan error, 1)
	go func() {
		_, err := r.coordinator.Cluster(ctx).Query([]txn.Query{q})
		outcome <- err
	}()
	return outcome
}

func succeedsWithin(outcome <-chan error, timeout time.Duration) bool {
	select {
	case err := <-outcome:
		return err == nil
	case <-time.After(timeout):
		return false
	}
}

func byDeadline(a, b *job) int {
	first, _ := a.ctx.Deadline()
	second, _ := b.ctx.Deadline()
	return first.Compare(second)
}
