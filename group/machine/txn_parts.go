package machine

import (
	"shardkv/internal/txn"
)

// finishPart rolls all parts of a shard back, or applies the first. Busy says that more are left to apply.
func (m *Machine) finishPart(tx Tx, kind txn.StepKind, part *txn.Record) BatchReply {
	s, id := part.Shard, part.ID
	if !m.txns.MustApply(s, id, kind == txn.Apply) {
		for ; part != nil; part = m.txns.FirstPart(s, id) {
			m.deleteRecord(tx, part)
		}
		return verdictReply(txn.OK)
	}
	whole := readPart(tx, m.state.Shards[s].Birth, part)
	if !m.arena.budget.Spend(whole.Bytes, len(whole.Ops)+whole.ElementWrites()) {
		return BatchReply{Code: Throttled}
	}
	m.applyOps(tx, whole)
	if m.deleteRecord(tx, part); m.txns.FirstPart(s, id) != nil {
		return verdictReply(txn.Busy)
	}
	return verdictReply(txn.OK)
}

// readPart returns a part with its writes, which the table leaves out.
func readPart(r Reader, birth uint64, part *txn.Record) *txn.Record {
	data := make([]byte, 0, part.Bytes)
	for at := 0; at < part.Bytes; at += recordPiece {
		piece, _ := r.Get(appendPieceRow(nil, birth, part, at))
		data = append(data, piece...)
	}
	whole, err := txn.DecodeRecord(data)
	if !known(r, appendPieceRow(nil, birth, part, 0), err) {
		return new(txn.Record)
	}
	return whole
}
