package txnsim

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// TestSpanningBatches has steps carry commands, beside all other ways to write. The oracle runs the
// batches of a shared commit in order at the entry of its Commit, and compares every reply.
func TestSpanningBatches(t *testing.T) {
	want := []string{
		"spanning commit", "shared commit", "spanning commit with a watch", "spanning commit refused", "spanning commit in doubt",
		"commit fenced", "wide intent at a barrier", "record moved", "locked key expired", "late step",
	}
	explore(t, allSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := newWorld(t, seed, reached)
		clients := pick(w, 2, 3, 5)
		for range steps {
			if len(w.processes) < clients {
				w.spawn(pick(w, (*process).spanningBatches, (*process).spanningBatches, (*process).wideBatches, (*process).client))
			}
			w.step()
		}
		w.settle()
	})
}

func (p *process) spanningBatches() {
	for w := p.w; ; {
		op := &operation{spanning: true, bodies: make([][]kv.Command, pick(w, 1, 1, 3))}
		if w.chance(25) {
			op.watch = p.watch(kv.Key{Name: pick(w, counters...)})
		}
		for i := range op.bodies {
			for range 1 + w.rng.IntN(3) {
				op.bodies[i] = append(op.bodies[i], pick(w, w.randomRead, w.randomWrite)())
			}
		}
		p.span(op)
		p.plainWrite()
	}
}

// divide returns the stamped batches of an operation, or nil.
func (p *process) divide(op *operation) (batches []*txn.SpanningBatch) {
	for i, cmds := range op.bodies {
		var watches []txn.Watch
		if i == 0 && op.watch != nil {
			watches = append(watches, op.watch.Watch)
		}
		b, ok := txn.Divide(p, cmds, watches)
		if !ok {
			return nil
		}
		for i := range b.Shares {
			answers, err := p.Query([]txn.Query{b.Shares[i].Probe()})
			if err != nil {
				return nil
			}
			b.Shares[i].Stamp = answers[0].Clock
		}
		batches = append(batches, b)
	}
	return batches
}

func (p *process) span(op *operation) {
	w, batches := p.w, p.divide(op)
	if batches == nil {
		return
	}
	p.id.Seq++
	w.oracle.byID[p.id] = op
	home := pick(w, batches[0].Shares...)
	s := txn.NewSharedCommit(p.id, home.Group, batches...)
	p.id.Seq++ // the place of the drops
	err := s.Prepare(p)
	if err == nil {
		err = s.Commit(p)
	}
	task, drops := s.Finish()
	w.spawn(func(p *process) { p.Send(drops) })
	if task != nil {
		w.spawn(func(p *process) { _ = task(p) })
	}
	if doubt, ok := errors.AsType[*txn.Doubt](err); ok {
		w.reached["spanning commit in doubt"]++
		if slices.ContainsFunc(home.Shards, func(s shard.ID) bool { return !slices.Contains(doubt.Shards, s) }) {
			w.fail("OUTCOME", "a commit to shards %v holds back only %v", home.Shards, doubt.Shards)
		}
		p.fence(op, err)
		return
	}
	w.acknowledge(op, err == nil)
	if err != nil {
		w.reached["spanning commit refused"]++
		return
	}
	var replies []byte
	for _, b := range batches {
		replies = append(replies, encodeReplies(b.Replies())...)
	}
	if !bytes.Equal(replies, op.replies) {
		w.fail("SERIAL", "answered %.200q, not %.200q", replies, op.replies)
	}
	switch {
	case !s.Distributed():
	case op.watch != nil:
		w.reached["spanning commit with a watch"]++
	case len(batches) > 1:
		w.reached["shared commit"]++
	default:
		w.reached["spanning commit"]++
	}
}

// passBarrier raises and lifts a barrier where that matters to a backup, which knows no wide intents.
func (g *group) passBarrier() {
	if len(g.leader.Publish().Transactions().Wide()) == 0 {
		return
	}
	g.w.reached["wide intent at a barrier"]++
	g.commit(machine.EncodeBarrier(0, 1, true))
	if len(g.leader.Publish().Transactions().Wide()) > 0 {
		g.w.fail("CUT", "group %d pins a wide intent", g.gid)
	}
	g.commit(machine.EncodeBarrier(0, 1, false))
}

// checkReservedIDs fails if a wide intent would give a collection an ID that its shard may have used.
func (g *group) checkReservedIDs() {
	view := g.leader.Publish()
	for _, rec := range view.Transactions().Wide() {
		for i, op := range rec.Ops {
			stored, _ := view.Keyspace(&g.leader.rows, op.Shard(shard.Map{Shards: shards})).Get(op.Key.DB, []byte(op.Key.Name))
			if op.Write != nil && op.Write.Value.Type != kv.String && rec.CollectionID(i) <= stored.ID {
				g.w.fail("IDS", "%s has the ID %d, and %d is reserved for it", op.Key.Name, stored.ID, rec.CollectionID(i))
			}
		}
	}
}

// checkResolved fails if a shard has confirmed an Apply, and a wide intent still has its writes.
// The decision may now be dropped, and a split would leave those to be rolled back.
func (g *group) checkResolved(apply *txn.Step, outcome error) {
	for _, rec := range g.leader.Publish().Transactions().Wide() {
		if outcome == nil && rec.ID == apply.ID && rec.Covers(apply.Shard) {
			g.w.fail("OUTCOME", "shard %d has confirmed an Apply, and keeps the intent", apply.Shard)
		}
	}
}
