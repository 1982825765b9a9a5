package machine

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

const (
	// recordPiece is how many bytes of a txn.Record one row holds.
	recordPiece = 256 << 10
	// lockedRecheck is how long, in ms, a Tick puts off an expired key that is locked.
	lockedRecheck = 1000
)

var (
	checkRecordPlace = placeOfLength(txn.IDLen+1, txn.IDLen+3)
	checkWatchPlace  = placeOfLength(hashLen+1, hashLen+kv.MaxKey+1)
)

func checkWatch(place, value []byte) error {
	_, err := kv.ReadValue(value)
	return cmp.Or(checkWatchPlace(place), err)
}

// KeepHistory starts the txn.History that validates reads. It is not replicated state.
func (m *Machine) KeepHistory(replica uint64) { m.history, m.view = txn.NewHistory(replica), nil }

// Transactions returns the intents and decisions of the complete shards, frozen ones too.
func (v *View) Transactions() *txn.Table { return &v.txns }

func (m *Machine) pieceRow(rec *txn.Record, offset int) []byte {
	return appendPieceRow(m.slab.take(prefixLen+txn.IDLen+3), m.state.Shards[rec.Shard].Birth, rec, offset)
}

func appendPieceRow(b []byte, birth uint64, rec *txn.Record, offset int) []byte {
	if b = rec.ID.Append(appendPrefix(b, txnRow, rec.Shard, birth)); rec.Part > 0 {
		b = binary.BigEndian.AppendUint16(b, uint16(rec.Part))
	}
	return append(b, byte(offset/recordPiece))
}

func (m *Machine) putRecord(tx Tx, rec *txn.Record) {
	data := rec.Encode()
	rec, _ = txn.DecodeRecord(data) // a copy that does not hold on to the entry
	for at := 0; at < len(data); at += recordPiece {
		tx.Put(m.pieceRow(rec, at), data[at:min(at+recordPiece, len(data))])
	}
	m.txns.Add(rec, m.state.Config.Map())
	m.view = nil
}

func (m *Machine) deleteRecord(tx Tx, rec *txn.Record) {
	for at := 0; at < rec.Bytes; at += recordPiece {
		tx.Delete(m.pieceRow(rec, at))
	}
	m.txns.Remove(rec)
	m.view = nil
}

// loadRecords indexes the records under a prefix. A shard that is being pulled may
// hold parts of records, and is indexed once it is complete.
func (m *Machine) loadRecords(r Reader, prefix []byte) (err error) {
	var first, data []byte
	flush := func() {
		if first == nil {
			return
		}
		if rec, bad := txn.DecodeRecord(data); bad != nil {
			err = unknownRow(first, bad)
		} else {
			m.txns.Add(rec, m.state.Config.Map())
		}
	}
	r.Scan(prefix, prefix, func(row, value []byte) bool {
		if bad := checkRecordPlace(row[min(len(row), prefixLen):]); bad != nil {
			err = unknownRow(row, bad)
		} else if s, birth := copyOf(row); m.holds(s, birth) && m.state.Shards[s].Status != migrate.Pulling {
			if len(first) != len(row) || !bytes.HasPrefix(first, row[:len(row)-1]) {
				flush()
				first, data = slices.Clone(row), nil
			}
			data = append(data, value...)
		}
		return err == nil
	})
	flush()
	m.view = nil
	return err
}

func (m *Machine) holds(s shard.ID, birth uint64) bool {
	return int(s) < len(m.state.Shards) && m.state.Shards[s].Status != migrate.Absent && m.state.Shards[s].Birth == birth
}

// adoptTransactions takes over the locks of a shard that has arrived.
func (m *Machine) adoptTransactions(tx Tx, s shard.ID) {
	if err := m.loadRecords(tx, prefixOf(txnRow, s, m.state.Shards[s].Birth)); err != nil {
		fail(tx, err)
	}
}

// forgetTransactions drops what memory holds of a shard whose copy is given up.
func (m *Machine) forgetTransactions(s shard.ID) {
	for _, rec := range m.txns.OfShard(s) {
		m.txns.Remove(rec)
	}
	m.watched[s] = false
	m.history.AddShard(s) // A repair may go on serving it, empty.
}

// lockedRow says whether a row is that of a locked key.
func (m *Machine) lockedRow(row []byte) bool {
	if m.txns.Empty() || row[0] == watchRow {
		return false
	}
	db, place := splitKeyRow(row)
	return m.txns.Blocks(kv.Key{DB: db, Name: string(place[hashLen:])}, true)
}

func appendWatchRow(b []byte, s shard.ID, birth uint64, db uint8, key []byte) []byte {
	return append(appendPlace(appendPrefix(b, watchRow, s, birth), key), db)
}

// putWatch stores a token as a kv.Value, so that it expires like a key.
func (m *Machine) putWatch(tx Tx, s shard.ID, key kv.Key, token txn.Token) {
	row := appendWatchRow(nil, s, m.state.Shards[s].Birth, key.DB, []byte(key.Name))
	value := kv.Value{Data: token.Append(nil), ExpireAt: m.clock + 2*txn.WatchTTL}.Append(nil)
	tx.Put(row, value)
	m.indexWatch(tx, row, value)
}

func (m *Machine) indexWatch(tx Tx, row, value []byte) {
	s, _ := copyOf(row)
	if !m.watched[s] {
		m.watched[s] = true
		m.held = nil
		m.view = nil
	}
	m.hintExpiry(tx, row, value)
}

func (m *Machine) loadWatched(r Seeker) {
	births(r, watchRow, func(s shard.ID, birth uint64, _ []byte) {
		if m.holds(s, birth) {
			m.watched[s] = true
		}
	})
}

// noteWrite invalidates the reads and the watches of the key of a row.
func (m *Machine) noteWrite(tx Tx, s shard.ID, keyRow []byte, announced bool) {
	db, place := splitKeyRow(keyRow)
	if announced {
		m.history.AddAnnounced(placeHash(place))
	} else {
		m.history.Add(placeHash(place))
	}
	m.view = nil
	if !m.watched[s] {
		return
	}
	row := appendWatchRow(m.slab.take(len(keyRow)+1), s, m.state.Shards[s].Birth, db, place[hashLen:])
	if _, ok := tx.Get(row); ok {
		tx.Delete(row)
	}
}

// noteExpiry invalidates the marks that precede the deletion of an expired key.
func (m *Machine) noteExpiry(keyRow []byte) {
	_, place := splitKeyRow(keyRow)
	m.history.AddAnnounced(placeHash(place))
	m.view = nil
}

// state reads a key and, if asked, its watch row. An expired key does not exist.
func (v *rows) state(key kv.Key, clock int64, watch bool) (s txn.State, expired bool) {
	name := []byte(key.Name)
	value, found := v.Get(key.DB, name)
	if expired = kv.Expired(value, clock); found && !expired {
		s.Exists, s.Value = true, value
	}
	if !watch {
		return s, expired
	}
	v.row = appendWatchRow(v.row[:0], v.shard, v.birth, key.DB, name)
	if w, ok := getValue(v.r, v.row); ok {
		s.Token, s.TokenExpiry = txn.ReadToken(wire.NewReader(w.Data)), w.ExpireAt
	}
	return s, expired
}
