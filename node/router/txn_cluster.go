package router

import (
	"cmp"
	"context"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/failpoint"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/wake"
)

// cluster is the txn.Cluster of a router. Its calls end with ctx.
type cluster struct {
	r   *Router
	ctx context.Context
}

func (c cluster) Shards() int                { return c.r.cfg.Shards }
func (c cluster) Group(s shard.ID) shard.GID { return c.r.serving(s) }

func (c cluster) Query(queries []txn.Query) ([]txn.Answer, error) {
	if answers, ok := c.scanLocally(queries); ok {
		return answers, nil
	}
	answers, open := make([]txn.Answer, len(queries)), make([]*asking, len(queries))
	for i := range queries {
		open[i] = &asking{query: &queries[i], answer: &answers[i]}
	}
	for attempts := 1; ; attempts++ {
		c.ask(open)
		if open = slices.DeleteFunc(open, c.answered); len(open) == 0 {
			return answers, nil
		}
		if !open[0].query.Retry || c.r.ctx.Err() != nil || !wake.Sleep(c.ctx, pauseAfter(attempts)) {
			return nil, c.r.failure(open[0].why)
		}
	}
}

// asking is a query without an answer.
type asking struct {
	query    *txn.Query
	answer   *txn.Answer
	why      reason
	delivery *queryDelivery
}

func (c cluster) ask(open []*asking) {
	var w work
	for _, a := range open {
		d := &queryDelivery{request: *a.query, size: a.query.Size(), shard: a.query.Ops[0].Shard(c.Shards())}
		a.delivery = d
		switch o := d.route(c.r); {
		case o == nil:
		case a.query.Lease > 0: // it may wait, so it shares no message
			c.r.start(func() { deliver(o, c.r.cfg.Querier.Query, d) })
		default:
			o.queries.put(d)
			w.touch(touch{o, querying})
		}
	}
	w.kick()
}

// answered waits for the delivery of a query, and says whether it was served.
func (c cluster) answered(a *asking) bool {
	out := a.delivery.wait(c.ctx, c.r)
	if !out.answered {
		a.why = cmp.Or(out.why, a.why)
		return false
	}
	if code := machine.Code(out.answer.Code); code != machine.OK {
		a.why = c.r.learn(out.answer.Shard, code, out.why.gid, out.answer.Ask)
		return false
	}
	for i := range out.answer.States {
		c.r.served(a.query.Ops[i].Shard(c.Shards()), out.why.gid)
	}
	*a.answer = out.answer
	return true
}

// scanLocally asks this node's replica for elements, which saves a round trip if the
// replica has the same revision of the collection.
func (c cluster) scanLocally(queries []txn.Query) ([]txn.Answer, bool) {
	if len(queries) != 1 || queries[0].Kind != txn.Scan || c.ctx.Err() != nil {
		return nil, false
	}
	cfg, gid := &c.r.cfg, c.Group(queries[0].Ops[0].Shard(c.Shards()))
	if !cfg.Table.Hosts(gid) {
		return nil, false
	}
	answers, err := cfg.Querier.Query(c.ctx, cfg.Self, gid, queries)
	return answers, err == nil && answers[0].Code == 0 && answers[0].Verdict == txn.OK
}

// sending is a step without a final outcome.
type sending struct {
	step     *txn.Step
	inDoubt  bool
	err      *error // the outcome so far
	delivery *stepDelivery
}

func (c cluster) Send(steps []txn.Step) []error {
	if failpoint.Enabled && len(steps) > 0 {
		beforeStep(&steps[0])
	}
	errs, open := make([]error, len(steps)), make([]*sending, len(steps))
	late := c.r.failure(reason{})
	for i := range steps {
		errs[i], open[i] = late, &sending{step: &steps[i], err: &errs[i]}
	}
	for attempts := 1; c.ctx.Err() == nil && c.r.ctx.Err() == nil; attempts++ {
		c.post(open)
		if open = slices.DeleteFunc(open, c.settle); len(open) == 0 {
			break
		}
		wake.Sleep(c.ctx, pauseAfter(attempts))
	}
	return errs
}

// beforeStep passes the failpoints between the phases of a distributed transaction.
func beforeStep(s *txn.Step) {
	switch {
	case s.Kind == txn.Commit && len(s.Participants) > 0:
		failpoint.Hit("txn.commit.before")
	case s.Kind == txn.Apply:
		failpoint.Hit("txn.apply.before")
	case s.Kind == txn.Forget:
		failpoint.Hit("txn.forget.before")
	}
}

// post fills the outboxes first, so that the steps for one group share a message.
func (c cluster) post(open []*sending) {
	var w work
	for _, s := range open {
		s.delivery = &stepDelivery{request: machine.StepBatch(s.step, s.inDoubt), size: s.step.Size(), shard: s.step.Shard}
		if o := s.delivery.route(c.r); o != nil {
			o.steps.put(s.delivery)
			w.touch(touch{o, stepping})
		}
	}
	w.kick()
}

// settle waits for the delivery of a step, and says whether its outcome is final.
func (c cluster) settle(s *sending) (final bool) {
	out := s.delivery.wait(c.ctx, c.r)
	if out.answered {
		out.why = c.r.learn(s.step.Shard, out.answer.Code, out.why.gid, out.answer.Ask)
		if final, *s.err = out.answer.StepOutcome(s.inDoubt); final {
			return true
		}
	}
	*s.err = c.r.failure(out.why)
	if s.inDoubt = s.inDoubt || out.inDoubt; s.inDoubt {
		*s.err = txn.ErrInDoubt
	}
	return false
}
