package machine

import (
	"shardkv/internal/changes"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// ReportNewKeys has kv.EventNew emitted while wanted says so. It costs each SET a read, so
// unlike other records it does not depend on the log alone.
func (m *Machine) ReportNewKeys(wanted func() bool) { m.wantsNew = wanted }

// mayReplaceExpired says whether a write that was decided at a log time may meet an expired row.
func (m *Machine) mayReplaceExpired(s shard.ID, at int64) bool {
	latestHint := m.clock
	if at < m.clock { // The lock of an intent, or pending upkeep, may have put off the row's hint.
		latestHint += max(lockedRecheck, upkeepReminder)
	}
	return m.due[s] != 0 && m.due[s] <= latestHint
}

// decidedAt returns the log time that decides whether a transaction's write replaces an expired key.
// A hold keeps the key from expiring, and may have ended since. A key that the transaction has found is alive.
func (m *Machine) decidedAt(rec *txn.Record, op *txn.Op) int64 {
	if op.Level > txn.Blind && op.Exists {
		return 0
	}
	return m.txns.TimeFor(op.Key, rec.Owner, rec.Time)
}

// emitEvents reports the events of a write that was decided at a log time.
func (m *Machine) emitEvents(tx Tx, s shard.ID, w *kv.Write, at int64) {
	m.recordWrite(tx, s, w, at)
	if len(w.Events) == 0 || m.onChange == nil {
		return
	}
	if len(w.Events) == kv.MaxEvents { // A full list may have dropped some.
		m.emit(changes.Record{Kind: changes.Incomplete, Shard: s, DB: w.DB})
	}
	withNew, exists := m.wantsNew != nil && m.wantsNew(), false
	if withNew || m.mayReplaceExpired(s, at) {
		var old kv.Value
		if old, exists = newRows(tx, s, m.state.Shards[s].Birth, m.generations(s)).Get(w.DB, w.Key); exists && kv.Expired(old, at) {
			for _, e := range old.ExpiryEvents() {
				m.emitEvent(s, w.DB, w.Key, uint8(e))
			}
			exists = false
		}
	}
	for _, e := range w.Events {
		if withNew && (!exists && !e.Removes() || e.Creates()) {
			m.emitEvent(s, w.DB, w.Key, uint8(kv.EventNew))
		}
		if e != kv.EventNew {
			m.emitEvent(s, w.DB, w.Key, uint8(e))
		}
		exists = !e.Removes()
	}
}

// emitExpired reports that a Tick has deleted the row of a key.
func (m *Machine) emitExpired(tx Tx, s shard.ID, keyRow []byte, old kv.Value) {
	db, place := splitKeyRow(keyRow)
	m.recordEvents(tx, s, db, place[hashLen:], old.ExpiryEvents())
	for _, e := range old.ExpiryEvents() {
		m.emitEvent(s, db, place[hashLen:], uint8(e))
	}
}
