package spanning

import (
	"context"
	"errors"
	"slices"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/internal/deadline"
)

// commit makes one attempt, and gives each job its outcome.
func (r *Runner) commit(via route, jobs ...*job) {
	refused, err := r.runPhases(via, jobs)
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

func (r *Runner) runPhases(via route, jobs []*job) (refused []shard.GID, err error) {
	ctx := slices.MaxFunc(jobs, byDeadline).ctx // an earlier one would put the others in doubt before their time
	if len(jobs) > 1 {                          // no client may cancel the others
		shared := deadline.Like(r.ctx, ctx)
		defer shared.Stop()
		ctx = shared
	}
	batches := make([]*txn.SpanningBatch, len(jobs))
	var reach txn.Reach
	for i, j := range jobs {
		batches[i] = j.batch
		reach |= j.batch.Reach()
	}
	id, err := r.coordinator.TakeID(ctx, reach)
	if err != nil {
		return nil, err
	}
	s := txn.NewSharedCommit(id, via.home, batches...)
	err = r.prepare(ctx, s, via, jobs)
	if err == nil {
		err = s.Commit(r.coordinator.Cluster(ctx))
	}
	r.advisor.noteSteps(s, via)
	r.coordinator.Finish(id, s, len(jobs), err)
	if _, refused := errors.AsType[txn.Refusal](err); refused && len(jobs) > 1 {
		err = txn.ErrUnprepared // the reason may concern only another job
	}
	return s.Refused(), err
}

// prepare runs the first phase, which can be given up without doubt. It does not wait long for a group
// while that holds up commands that do not need it, or keeps keys locked in another group.
func (r *Runner) prepare(ctx context.Context, s *txn.SharedCommit, via route, jobs []*job) error {
	shares := jobs[0].batch.Shares
	divisible := len(jobs) > 1 || jobs[0].noRetry
	if divisible {
		s.NoRetry()
	}
	timeout := r.advisor.timeout(via)
	preparing := ctx
	if divisible || len(shares) > 2 {
		var cancel context.CancelFunc
		preparing, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	var probe <-chan error
	if s.Distributed() && !r.stamps.isFresh(via.home) {
		home := slices.IndexFunc(shares, func(share txn.Share) bool { return share.Group == via.home })
		probe = r.startQuery(ctx, shares[home].Probe())
	}
	if err := s.Prepare(r.coordinator.Cluster(preparing)); err != nil {
		return err
	}
	if probe != nil && !succeedsWithin(probe, timeout) {
		return s.Abort()
	}
	return nil
}

func (r *Runner) startQuery(ctx context.Context, q txn.Query) <-chan error {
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
