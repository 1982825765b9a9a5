package machine

import (
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// RefusePatterns says why the hold that a txn.AwaitPatterns announces must wait. Its verdict is OK if it need not.
// A transaction with several parts counts as long at once, or a walk with a short timeout would never learn of it.
func (v *View) RefusePatterns(q *txn.Query, now int64) txn.Answer {
	holder := v.txns.InTheWay(q.Ops, q.Owner, func(s shard.ID) bool { return v.Accepts(s) == OK })
	switch {
	case holder == nil:
		return txn.Answer{}
	case holder.Link != txn.PatternHold && holder.Part > 1:
		return txn.Answer{Verdict: txn.Behind, Records: v.txns.Records(holder.ID)}
	}
	return v.refuse(q, holder, now)
}

// answerPatterns answers a query on patterns with the clocks, unless a hold is gone or would be refused.
func (v *View) answerPatterns(q *txn.Query, clocks txn.Answer) txn.Answer {
	for _, s := range q.Shards {
		code := v.Accepts(s)
		if code == OK && v.version < version.CheckedWalks {
			code = Unsupported
		}
		if code != OK {
			return txn.Answer{Code: uint8(code), Shard: s, Ask: v.Ask(s)}
		}
		if q.Kind == txn.ConfirmPatterns && !v.txns.HasPatterns(s, q.Ops, q.Owner) {
			return txn.Answer{Verdict: txn.Conflict}
		}
	}
	if q.Kind == txn.ConfirmPatterns {
		return clocks
	}
	if refusal := v.RefusePatterns(q, clocks.Now); refusal.Verdict != txn.OK {
		return refusal
	}
	return clocks
}

func (m *Machine) serves(s shard.ID) bool {
	return int(s) < len(m.state.Shards) && m.state.Shards[s].Status.Serves()
}

func (m *Machine) validatePatterns(hold *txn.Step) txn.Verdict {
	if m.txns.InTheWay(hold.Ops, hold.Owner, m.serves) != nil {
		return txn.Busy
	}
	return txn.OK
}

// holdByShard stores a wide hold once for each of its shards.
func (m *Machine) holdByShard(tx Tx, hold txn.Record) {
	shards := hold.Covered
	hold.Covered = nil
	for _, s := range shards {
		hold.Shard = s
		hold.Home = s
		m.putRecord(tx, &hold)
	}
}

func (m *Machine) hasWideHold(id txn.ID) bool {
	return slices.ContainsFunc(m.txns.Wide(), func(rec *txn.Record) bool { return rec.ID == id && rec.IsHold() })
}

// releasePatterns executes the Rollback of a wide hold. It ends all holds with that ID in the served
// shards, since one is of no use without the others. After Conflict, the sender asks each shard.
func (m *Machine) releasePatterns(tx Tx, rollback *txn.Step) txn.Verdict {
	for _, rec := range m.txns.All() {
		if rec.ID == rollback.ID && m.serves(rec.Shard) {
			m.deleteRecord(tx, rec)
		}
	}
	if slices.ContainsFunc(rollback.Covered, func(s shard.ID) bool { return !m.serves(s) }) {
		return txn.Conflict
	}
	return txn.OK
}
