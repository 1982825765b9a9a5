package group

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/wire"
)

const (
	// reserveTimeout is how long a query queues for its keys before its sender must ask again.
	reserveTimeout = 1250 * time.Millisecond
	// lockTimeout is how long a reader waits for locks to end.
	lockTimeout = 250 * time.Millisecond
)

// Query answers queries of transactions in order, and those beyond MaxReadBytes not at
// all. A query that Waits must come alone. Only the leader answers anything but a Scan
// or a Local query. w is as for ReadFor. Any error means: ask again.
func (g *Group) Query(ctx context.Context, w consensus.Witness, queries []txn.Query) ([]txn.Answer, error) {
	needsClock := func(q txn.Query) bool {
		return q.Kind == txn.Load && !q.Local || q.Kind == txn.LogTime || q.Kind == txn.AwaitPatterns
	}
	if slices.ContainsFunc(queries, needsClock) {
		if err := g.awaitClock(ctx); err != nil {
			return nil, err
		}
		if err := g.advanceIdleClock(ctx); err != nil {
			return nil, err
		}
	}
	switch {
	case len(queries) != 1 || !queries[0].Waits() || g.behindParts(&queries[0]):
	case queries[0].Kind == txn.LogTime:
		g.awaitTurn(ctx, &queries[0])
	case queries[0].Kind == txn.AwaitPatterns:
		g.awaitPatterns(ctx, &queries[0])
	case queries[0].Lease > 0:
		return g.reserveAndQuery(ctx, w, queries)
	case !g.reservedByOther(queries[0].Ops, queries[0].Owner):
		g.awaitKeys(ctx, &queries[0], queries[0].Exclusive)
	}
	return g.query(ctx, w, queries)
}

// advanceIdleClock brings the log time of an idle group up to date. A transaction stamps its
// commit with the log time of its Load, and cannot learn the outcome once that stamp has expired.
// A full disk is spared the entry, so that reads go on when nothing can be written.
func (g *Group) advanceIdleClock(ctx context.Context) error {
	idle := g.clock.Stamp(g.replica.Term()) - g.published.Load().View.Clock()
	if idle < shard.LaneTTL/2 {
		return nil
	}
	if _, full := g.disks.Shortage(); full {
		return nil
	}
	return g.advanceClock(ctx)
}

// behindParts says whether a query is answered as txn.Behind. It must not queue, nor be refused for
// those who do, or its sender would never learn that the lock's holder makes progress.
func (g *Group) behindParts(q *txn.Query) bool {
	return g.published.Load().View.Transactions().Behind(q, g.clock.Stamp(g.replica.Term())) > 0
}

func (g *Group) query(ctx context.Context, w consensus.Witness, queries []txn.Query) ([]txn.Answer, error) {
	if slices.ContainsFunc(queries, func(q txn.Query) bool { return q.Linearizable }) {
		return linearize(ctx, g.replica, w, func() ([]txn.Answer, error) { return g.queryPublished(queries) })
	}
	return g.queryPublished(queries)
}

func (g *Group) queryPublished(queries []txn.Query) ([]txn.Answer, error) {
	committed := g.committed.SoFar() // before the view, which lacks what precedes a later commit
	v, p, err := g.view()
	if err != nil {
		return nil, err
	}
	defer v.Close()
	g.store.IfCold(func() { g.prefetchLoads(v, p.View, queries) })
	answers, now := make([]txn.Answer, 0, len(queries)), g.clock.Stamp(g.replica.Term())
	for size := 0; len(answers) < len(queries) && size < MaxReadBytes; {
		var a txn.Answer
		q := queries[len(answers)]
		q.Committed = committed
		switch {
		case q.Kind == txn.Release:
			g.reserved.Release(q.Owner)
		case q.Kind == txn.Renew:
			a.Verdict = g.reserved.Renew(&q)
		case q.Exclusive && g.reservedByOther(q.Ops, q.Owner) && p.View.Transactions().Behind(&q, now) == 0:
			a = g.reserved.Obstacle(&q)
			a.Verdict = max(a.Verdict, txn.Busy)
		default:
			a = p.View.Query(v, &q, now)
		}
		if q.Kind == txn.Load && !q.Exclusive && !p.View.Transactions().Empty() {
			g.proposer.Flush() // it may stand in for a plain read, which cannot read through an intent
		}
		answers, size = append(answers, a), size+a.Size()
	}
	return answers, g.answer(v.Err())
}

// reserveAndQuery answers one query when it is its turn and its keys are unlocked.
func (g *Group) reserveAndQuery(ctx context.Context, w consensus.Witness, queries []txn.Query) ([]txn.Answer, error) {
	q := &queries[0]
	if obstacle := g.reserved.Obstacle(q); obstacle.Verdict == txn.Behind {
		return []txn.Answer{obstacle}, nil // in the queue it would hold up its other keys for long
	}
	queueing, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	if refusal := g.reserved.Acquire(queueing, q); refusal.Verdict != txn.OK {
		return []txn.Answer{refusal}, nil
	}
	if q.Drain && !g.proposer.Idle() {
		_, _ = g.submit(queueing, nil) // if it fails, validation may fail too
	}
	if q.Drain {
		g.evictor.Drain(queueing, q.Ops)
	}
	g.awaitKeys(ctx, q, q.Exclusive)
	return g.query(ctx, w, queries)
}

// awaitTurn waits a while for those who have reserved the keys of a query, or locked them for writing.
func (g *Group) awaitTurn(ctx context.Context, q *txn.Query) {
	if g.reservedByOther(q.Ops, q.Owner) {
		queueing, cancel := context.WithTimeout(ctx, reserveTimeout)
		defer cancel()
		g.reserved.Acquire(queueing, q)
		g.reserved.Release(q.Owner)
	}
	g.awaitKeys(ctx, q, false)
}

// awaitPatterns waits a while for what is in the way of a hold. The writers that the last hold has
// kept waiting go next, or a series of walks would starve them. Behind a long transaction it returns
// at once: its sender may have reserved txn.Turn, and the next walks must learn of that transaction too.
func (g *Group) awaitPatterns(ctx context.Context, q *txn.Query) {
	var verdict txn.Verdict
	g.awaitUnlocked(ctx, func(*txn.Table) bool {
		verdict = g.published.Load().View.RefusePatterns(q, g.clock.Stamp(g.replica.Term())).Verdict
		return verdict == txn.Busy
	})
	if verdict != txn.OK || !q.Drain || g.reserved.Empty() {
		return
	}
	queueing, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	behind := txn.Query{Kind: txn.LogTime, Ops: g.reserved.Matching(q), Owner: txn.Owner{Origin: rand.Uint64(), Num: 1}, Queue: true}
	g.reserved.Acquire(queueing, &behind)
	g.reserved.Release(behind.Owner)
}

// awaitKeys waits a while for the locks that keep the keys of a Load from being read, or written.
// Without a reservation it does not wait for later readers, whose locks may overlap without end.
// The Load then fails, and the next attempt reserves its keys.
func (g *Group) awaitKeys(ctx context.Context, load *txn.Query, write bool) {
	arrival := g.published.Load().View.Clock()
	g.awaitUnlocked(ctx, func(t *txn.Table) bool {
		q := txn.Query{Kind: txn.Load, Committed: g.committed.SoFar()}
		for i := range load.Ops {
			for rec, op := range t.Obstacles(load.Ops[i].Key, load.Owner) {
				awaitsReader := write && (load.Lease > 0 || rec.Time <= arrival)
				if (awaitsReader || rec.Ops[op].Exclusive()) && !q.ReadsThrough(rec) {
					return true
				}
			}
		}
		return false
	})
}

// propose hands batches to the proposer. Until an Apply among them is done, queries read through
// its intent. So Applies can wait for the entry of their successors.
func (g *Group) propose(ctx context.Context, batches []machine.EncodedBatch) ([]machine.BatchReply, error) {
	intents, applies, later := g.published.Load().View.Transactions(), false, len(batches) > 0
	for _, b := range batches {
		if b.Step == nil || b.Step.Kind != txn.Apply {
			later = false
			continue
		}
		g.committed.Add(b.Step.ID)
		defer g.committed.Remove(b.Step.ID)
		applies, later = true, later && g.mayApplyLater(intents.Get(b.Shard, b.Step.ID))
	}
	if applies {
		g.published.Unlocked.Wake()
	}
	if later {
		return g.proposer.SubmitLater(ctx, batches)
	}
	return g.proposer.Submit(ctx, batches)
}

// mayApplyLater says whether neither queries nor blocked clients wait for the Apply of an intent.
func (g *Group) mayApplyLater(rec *txn.Record) bool {
	return rec != nil && rec.Readable() && (g.cfg.Awaited == nil || !slices.ContainsFunc(rec.Ops, func(op txn.Op) bool {
		return op.Write != nil && g.cfg.Awaited(kv.Hash48(op.Write.Key))
	}))
}

// awaitUnlocked waits up to lockTimeout until locked returns false, and says whether it did.
func (g *Group) awaitUnlocked(ctx context.Context, locked func(*txn.Table) bool) bool {
	var timeout <-chan time.Time
	for {
		next := g.published.Unlocked.Next()
		if !locked(g.published.Load().View.Transactions()) {
			return true
		}
		if timeout == nil {
			timeout = time.After(lockTimeout)
		}
		select {
		case <-next:
		case <-timeout:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

func (g *Group) reservedByOther(ops []txn.Op, owner txn.Owner) bool {
	return !g.reserved.Empty() && slices.ContainsFunc(ops, func(op txn.Op) bool { return g.reserved.Taken(op.Key, owner) })
}

// checkReservations refuses a batch that uses a key that a transaction has reserved. A batch in
// doubt passes, since only the dedup table can answer it. So does a part, since those who wait
// for the locks of its earlier parts have reserved the keys.
func (g *Group) checkReservations(encoded machine.EncodedBatch) machine.Code {
	if g.reserved.Empty() {
		return machine.OK
	}
	b := machine.ReadBatch(wire.NewReader(encoded.Data))
	if b.InDoubt || b.Step != nil && b.Step.Part > 0 {
		return machine.OK
	}
	if b.Step != nil && g.reserved.Refuses(b.Step) {
		return machine.Locked
	}
	for _, c := range b.Commands {
		for _, key := range c.AllKeys() {
			if !g.reserved.Taken(key, txn.Owner{}) {
				continue
			}
			if b.Step == nil && g.reserved.Draining() {
				return machine.Throttled
			}
			return machine.Locked
		}
	}
	return machine.OK
}

// appendShards appends the shards that a batch may write to.
func appendShards(shards []shard.ID, keys shard.Map, b machine.EncodedBatch) []shard.ID {
	if b.Step != nil && b.Step.Kind == txn.Commit {
		for i := range b.Step.Ops {
			shards = append(shards, b.Step.Ops[i].Shard(keys))
		}
	}
	if b.Step != nil {
		for _, s := range b.Step.Covered {
			if int(s) < keys.Shards {
				shards = append(shards, s)
			}
		}
	}
	for _, key := range b.WideKeys {
		shards = append(shards, keys.Of(key))
	}
	return append(shards, b.Shard)
}

// throttled says whether a batch writes to a shard whose live move cannot keep up.
// Steps that release locks always pass.
func (g *Group) throttled(view *machine.View, b machine.EncodedBatch) bool {
	holds := func(s shard.ID) bool { return g.backlogs.Holds(s, view.Journal(s)) }
	if b.Step == nil {
		return holds(b.Shard) || slices.ContainsFunc(b.WideKeys, func(key []byte) bool { return holds(view.Config().Map().Of(key)) })
	}
	return b.Step.Validates() && slices.ContainsFunc(appendShards(nil, view.Config().Map(), b), holds)
}
