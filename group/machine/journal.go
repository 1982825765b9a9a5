package machine

import (
	"encoding/binary"
	"errors"
	"slices"

	"shardkv/internal/shard"
	"shardkv/migrate"
)

// JournalBytes bounds the journal of one shard: about half a million changes of
// short keys. A recipient that falls further behind restarts its copy.
const JournalBytes = 64 * ChunkBytes

// The value of a journal record is the distance to the next record's offset, and
// then the name of the changed row: its tag and its place.
const (
	offsetLen   = 8
	distanceLen = 4
)

func journalKey(s shard.ID, num, offset uint64) []byte {
	row := appendPrefix(make([]byte, 0, prefixLen+offsetLen), journalRow, s, num)
	return binary.BigEndian.AppendUint64(row, offset)
}

func checkJournal(place, value []byte) error {
	if len(place) != offsetLen || len(value) <= distanceLen {
		return errors.New("short journal record")
	}
	return nil
}

func splitRecord(value []byte) (distance uint64, name []byte) {
	return uint64(binary.BigEndian.Uint32(value)), value[distanceLen:]
}

// journalTx records which rows change in the shards that have a journal. It wraps
// whole entries, so no command or row kind has to know about moves.
type journalTx struct {
	Tx
	m       *Machine
	changed []shard.ID
}

func (t *journalTx) Put(row, value []byte) {
	t.Tx.Put(row, value)
	t.record(row, len(value))
}

func (t *journalTx) Delete(row []byte) {
	t.Tx.Delete(row)
	t.record(row, 0)
}

func (t *journalTx) ScanRange(lo, hi []byte, reverse bool, fn func(row, value []byte) bool) {
	t.Tx.ScanRange(lo, hi, reverse, fn)
}

// Fail passes on an error; see Reader.
func (t *journalTx) Fail(err error) { fail(t.Tx, err) }

func (t *journalTx) record(row []byte, valueLen int) {
	if len(row) < prefixLen {
		return
	}
	s, _ := copyOf(row)
	if !slices.Contains(t.m.tracked, s) || contentKind(row[0]) == nil {
		return
	}
	h := &t.m.state.Shards[s]
	j, distance := &h.Journal, len(row)+valueLen
	value := binary.BigEndian.AppendUint32(t.m.slab.take(distanceLen+1+len(row)-prefixLen), uint32(distance))
	value = append(append(value, row[0]), row[prefixLen:]...)
	key := journalKey(s, h.Num, j.End)
	t.Tx.Put(key, value)
	j.End, j.Size = j.End+uint64(distance), j.Size+uint64(len(key)+len(value))
	if !slices.Contains(t.changed, s) {
		t.changed = append(t.changed, s)
	}
}

// finish trims the journals that grew and stores their bounds.
func (t *journalTx) finish() {
	for _, s := range t.changed {
		h := &t.m.state.Shards[s]
		for j := &h.Journal; j.Size > j.Limit; {
			key := journalKey(s, h.Num, j.Start)
			value, ok := t.Get(key)
			if !ok || !known(t, key, checkJournal(key[prefixLen:], value)) {
				return // the transaction has failed
			}
			distance, _ := splitRecord(value)
			j.Start, j.Size = j.Start+distance, j.Size-uint64(len(key)+len(value))
			t.Tx.Delete(key)
		}
		t.m.putShard(t.Tx, s)
		t.m.view = nil
	}
}

// updateTracked follows a change of a shard's state.
func (m *Machine) updateTracked(s shard.ID) {
	m.tracked = slices.DeleteFunc(m.tracked, func(id shard.ID) bool { return id == s })
	if m.state.Shards[s].Journal.ID != 0 {
		m.tracked = append(m.tracked, s)
	}
}

func (m *Machine) journals() map[shard.ID]migrate.Journal {
	if len(m.tracked) == 0 {
		return nil
	}
	all := make(map[shard.ID]migrate.Journal, len(m.tracked))
	for _, s := range m.tracked {
		all[s] = m.state.Shards[s].Journal
	}
	return all
}

// Journal returns the journal of a shard, or the zero value if it has none.
func (v *View) Journal(s shard.ID) migrate.Journal { return v.journals[s] }
