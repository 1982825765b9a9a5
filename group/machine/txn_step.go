package machine

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// StepBatch returns the batch that carries a step of a transaction.
func StepBatch(s *txn.Step, inDoubt bool) Batch {
	place := s.Place()
	return Batch{
		Lane: place.Lane, Seq: place.Seq, Shard: s.Shard, Stamp: s.Stamp, InDoubt: inDoubt,
		Step: s, Commands: s.Commands(), Wide: len(s.Commands()) > 0,
	}
}

// StepOutcome interprets the reply to a step. Unless it is final, the step is sent again.
// inDoubt says that an earlier delivery may have been executed.
func (p BatchReply) StepOutcome(inDoubt bool) (final bool, err error) {
	switch {
	case p.Code == OK && len(p.Replies) > 1: // its commands were executed
		return true, nil
	case len(p.Replies) == 1 && p.Replies[0].Kind == kv.Int:
		return true, txn.Verdict(p.Replies[0].Int).Err()
	case p.Code == OK && len(p.Replies) == 1 && p.Replies[0].Kind == kv.Bulk:
		return true, &txn.Recalled{Reply: p.Replies[0].Data}
	case p.Code == OK && len(p.Replies) == 1 && p.Replies[0].Kind == kv.Error && !inDoubt:
		return true, txn.Refusal(p.Replies[0].Data)
	case p.Code != OK && p.Code != Locked && p.Code != Expired && p.Code != Fenced:
		return false, nil
	case p.Code == OK || inDoubt:
		return true, txn.ErrInDoubt
	}
	return true, txn.ErrBusy
}

func verdictReply(v txn.Verdict) BatchReply {
	return BatchReply{Replies: []kv.Reply{kv.IntReply(int64(v))}}
}

// recordVerdict makes a verdict final: a late copy of the step gets the same one.
func (m *Machine) recordVerdict(tx Tx, b *Batch, lane *shard.Record, v txn.Verdict) BatchReply {
	reply := verdictReply(v)
	m.record(tx, b, lane, reply.Replies)
	return reply
}

// prepareOrCommit executes a step that the dedup table has not seen.
func (m *Machine) prepareOrCommit(tx Tx, s *txn.Step) txn.Verdict {
	if v := m.validate(tx, s); v != txn.OK {
		return v
	}
	if s.Kind == txn.Prepare {
		m.putIntent(tx, s)
		return txn.OK
	}
	m.applyOps(tx, &txn.Record{Step: *s, Time: m.clock})
	m.putDecision(tx, s)
	return txn.OK
}

// putDecision remembers a Commit for its participants, if it has any.
func (m *Machine) putDecision(tx Tx, commit *txn.Step) {
	if len(commit.Participants) == 0 {
		return
	}
	decision := txn.Record{Step: *commit, Time: m.clock}
	decision.Ops = nil
	decision.Receipts = nil
	m.putRecord(tx, &decision)
}

func (m *Machine) validate(tx Tx, step *txn.Step) txn.Verdict {
	shards := len(m.state.Shards)
	unknown := func(s shard.ID) bool { return int(s) >= shards }
	if unknown(step.Home) || slices.ContainsFunc(step.Participants, unknown) || m.txns.LeavesGap(step) {
		return txn.Conflict
	}
	elsewhere := func(s shard.ID) bool { return unknown(s) || !m.state.Shards[s].Status.Serves() }
	if !step.Covers(step.Shard) || slices.ContainsFunc(step.Covered, elsewhere) {
		return txn.Conflict
	}
	if m.closed(step.Shard) {
		return closedVerdict(m.role(step.Shard).PointTime())
	}
	if i := slices.IndexFunc(step.Covered, m.closed); i >= 0 {
		return closedVerdict(m.role(step.Covered[i]).PointTime())
	}
	if !m.receiptsFit(step) {
		return txn.Stuck // unlike a conflict, it would happen again
	}
	if m.yieldsToFlush(step) {
		return txn.Busy
	}
	if step.Link == txn.PatternHold {
		return m.validatePatterns(step)
	}
	for i := range step.Ops {
		op := &step.Ops[i]
		s := op.Shard(m.state.Config.Map())
		if elsewhere(s) || step.Kind == txn.Prepare && !step.Covers(s) {
			return txn.Conflict
		}
		if m.closed(s) {
			return closedVerdict(m.role(s).PointTime())
		}
		var state txn.State
		var expired bool
		now := m.txns.TimeFor(op.Key, step.Owner, m.clock)
		if op.Level > txn.Blind || op.Watched {
			state, expired = newRows(tx, s, m.state.Shards[s].Birth, m.generations(s)).state(op.Key, now, op.Watched)
		}
		expired = expired || m.txns.HoldsExpiredField(op.Key, &state.Value, step.Owner, m.clock)
		if m.txns.BlocksOwner(op.Key, step.Owner, op.Exclusive() || expired) && !m.txns.LockedByOtherPart(step, op.Key) {
			return txn.Busy
		}
		if op.Outdated(now) && step.Link != txn.Hold {
			return txn.Conflict
		}
		if !op.Holds(state) {
			return txn.Conflict
		}
	}
	return txn.OK
}

func (m *Machine) applyOps(tx Tx, rec *txn.Record) {
	for i := range rec.Ops {
		op := &rec.Ops[i]
		s := op.Shard(m.state.Config.Map())
		if op.Write != nil {
			w := *op.Write
			if m.txns.LockedByOtherPart(&rec.Step, op.Key) {
				w.Value.Bytes = max(w.Value.Bytes, renewBytes+1) // it may be that large until its last slice
			}
			m.emitEvents(tx, s, &w, m.decidedAt(rec, op))
			m.write(tx, s, w, rec.CollectionID(i))
		}
		if op.Watch != (txn.Token{}) {
			m.putWatch(tx, s, op.Key, op.Watch)
		}
	}
}

// finish executes the steps that follow Prepare and Commit. They are idempotent, so no
// lane refuses them. One that overtakes its Prepare or Commit takes that one's place in
// the lane, which aborts it.
func (m *Machine) finish(tx Tx, b *Batch) BatchReply {
	rec, resolves := m.txns.Get(b.Shard, b.Step.ID), b.Step.Kind == txn.Apply || b.Step.Kind == txn.Rollback
	if b.Step.Kind == txn.Rollback && m.hasWideHold(b.Step.ID) {
		return verdictReply(m.releasePatterns(tx, b.Step))
	}
	switch whole := rec != nil && rec.Wide(); {
	case b.Step.Wide() && !whole:
		return verdictReply(txn.Conflict) // its sender asks each shard
	case !b.Step.Wide() && whole:
		m.splitIntents(tx, rec)
		rec = m.txns.Get(b.Shard, b.Step.ID)
	}
	if part := m.txns.FirstPart(b.Shard, b.Step.ID); part != nil && resolves {
		return m.finishPart(tx, b.Step.Kind, part)
	}
	if rec != nil && rec.Kind == txn.Commit && resolves { // the home had parts; its decision stays
		return verdictReply(txn.OK)
	} else if rec != nil {
		if b.Step.Kind == txn.Apply {
			if !m.arena.budget.Spend(rec.Bytes, rec.ElementWrites()) {
				return BatchReply{Code: Throttled}
			}
			m.applyOps(tx, rec)
		}
		if b.Step.Kind != txn.Decide {
			m.deleteRecord(tx, rec)
		}
		return verdictReply(txn.OK)
	}
	if seen, lane := m.dedup[b.Shard].Check(b.Lane, b.Seq); seen == shard.Fresh {
		m.recordVerdict(tx, b, lane, txn.Conflict)
	}
	if b.Step.Kind == txn.Decide {
		return verdictReply(txn.Conflict) // or it committed, and has no intent left to roll back
	}
	return verdictReply(txn.OK)
}

// lockedReplies is what the dedup table stores for a batch that was refused as Locked.
// No command answers with an empty error.
var lockedReplies = []kv.Reply{{Kind: kv.Error}}

// recordedReply makes the reply to a duplicate.
func recordedReply(replies []kv.Reply) BatchReply {
	if len(replies) == 1 && replies[0].Kind == kv.Error && len(replies[0].Data) == 0 {
		return BatchReply{Code: Locked}
	}
	return BatchReply{Code: OK, Replies: replies}
}

// meetsLock says whether a command of a batch uses a locked key.
func (m *Machine) meetsLock(b *Batch) bool {
	if m.txns.Empty() {
		return false
	}
	return slices.ContainsFunc(b.Commands, func(c kv.Command) bool {
		return slices.ContainsFunc(c.AllKeys(), func(key kv.Key) bool { return m.txns.Blocks(key, true) })
	})
}
