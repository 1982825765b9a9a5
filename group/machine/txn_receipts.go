package machine

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// receiptsFit says whether the places of a Commit's receipts are here and free. A place that a
// Recall has taken is remembered for as long as the receipt's stamp is accepted.
func (m *Machine) receiptsFit(step *txn.Step) bool {
	return !slices.ContainsFunc(step.Receipts, func(r txn.Receipt) bool {
		if int(r.Shard) >= len(m.state.Shards) || !m.state.Shards[r.Shard].Status.Serves() || r.Stamp < m.clock-shard.LaneTTL {
			return true
		}
		seen, _ := m.dedup[r.Shard].Check(r.ID.Lane, r.ID.Seq)
		return seen != shard.Fresh
	})
}

func (m *Machine) storeReceipts(tx Tx, step *txn.Step) {
	for _, r := range step.Receipts {
		seen, lane := m.dedup[r.Shard].Check(r.ID.Lane, r.ID.Seq)
		if seen != shard.Fresh { // its sender has given it up, and the lane's next one is in this Commit too
			continue
		}
		place := Batch{Lane: r.ID.Lane, Seq: r.ID.Seq, Shard: r.Shard, Stamp: r.Stamp}
		m.record(tx, &place, lane, []kv.Reply{kv.BulkReply(r.Reply)})
	}
}

// recall answers with the reply of a receipt, or takes its place so that no Commit can. Stuck
// says that it is too late to tell, and that no Commit can any more.
func (m *Machine) recall(tx Tx, b *Batch) BatchReply {
	seen, lane := m.dedup[b.Shard].Check(b.Lane, b.Seq)
	switch {
	case seen == shard.Duplicate:
		return recordedReply(m.remembered(tx, b, lane))
	case seen == shard.Fenced || b.Stamp < m.clock-shard.LaneTTL:
		return verdictReply(txn.Stuck)
	}
	return m.recordVerdict(tx, b, lane, txn.Conflict)
}
