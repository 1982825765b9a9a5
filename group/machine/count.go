package machine

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"shardkv/group/databases"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

const (
	// countLease is how long, in ms, a Count entry keeps a shard counting. That costs a SET a
	// lookup, which takes as long as the rest of its apply. It is part of the log's format.
	countLease = 10 * 60 * 1000
	// minCounted is the number of keys below which a walk costs little more than reading the counters.
	minCounted = 16
	// maxDueHints is how many hints KeyCount follows to find keys that have expired.
	maxDueHints = 2 * MaxHintsPerTick
)

// The row of a databases.Table has a place of zeros, as long as a hint needs it.
var checkTablePlace = placeOfLength(hashLen, hashLen)

func appendTableRow(b []byte, s shard.ID, birth uint64) []byte {
	return appendHash(appendPrefix(b, tableRow, s, birth), 0)
}

func checkTable(place, value []byte) error {
	_, err := databases.Decode(value)
	return cmp.Or(checkTablePlace(place), err)
}

// table returns the table of a shard, which gets one when it is first flushed or counted.
func (m *Machine) table(s shard.ID) *databases.Table {
	if m.tables[s] == nil {
		m.tables[s] = new(databases.Table)
		m.tableChanged(s)
	}
	return m.tables[s]
}

// EncodeCount makes the entry that has a shard count its keys for a while; see View.WantsCount.
func EncodeCount(stamp int64, s shard.ID) []byte {
	return binary.AppendUvarint(head(Count, stamp, 2), uint64(s))
}

// startCounting counts the next keys of a shard and leaves the rest to Ticks.
func (m *Machine) startCounting(tx Tx, s shard.ID) migrate.Outcome {
	if m.version < version.DatabaseTables || int(s) >= len(m.tables) || !m.state.Shards[s].Status.Serves() {
		return migrate.Invalid
	}
	t := m.table(s)
	t.CountUntil = m.clock + countLease
	m.countMore(tx, s, t, 2*cleanupRows)
	m.tableChanged(s)
	m.hintTable(tx, s)
	return migrate.Done
}

// counts says whether a write must keep the counts of its shard. It ends those that nobody has
// asked for lately, unless writes look their keys up anyway.
func (m *Machine) counts(s shard.ID) bool {
	t := m.tables[s]
	if t == nil || t.CountUntil == 0 {
		return false
	}
	if m.clock > t.CountUntil && m.lastID[s] == 0 {
		t.StopCounting()
		m.tableChanged(s)
	}
	return t.CountUntil != 0
}

// generations returns where the keys of a shard are.
func (m *Machine) generations(s shard.ID) databases.Generations {
	if t := m.tables[s]; t != nil {
		return t.Generations
	}
	return ""
}

// noteDatabase precedes a write to a database.
func (m *Machine) noteDatabase(s shard.ID, db uint8) {
	if db > kv.FunctionDB && !m.table(s).High.Has(db) {
		m.tables[s].High.Add(db)
		m.tableChanged(s)
	}
}

// countRow follows a key's row that is added (1) or deleted (-1).
func (m *Machine) countRow(s shard.ID, row []byte, change int64) {
	db, place := splitKeyRow(row)
	if t := m.tables[s]; t != nil && t.Counts(db, placeHash(place)) {
		t.AddKeys(db, change)
		m.tableChanged(s)
	}
}

// countMore counts further keys of a shard, and returns what is left of a budget of rows.
func (m *Machine) countMore(tx Tx, s shard.ID, t *databases.Table, budget int) int {
	for t.Behind() && budget > 0 {
		db, from := t.Uncounted()
		t.FinishCounting(db)
		prefix := appendKeyPrefix(nil, s, m.state.Shards[s].Birth, t.Generations.Prefix(db))
		tx.Scan(prefix, appendHash(slices.Clone(prefix), from), func(row, value []byte) bool {
			hash := placeHash(row[len(prefix):])
			if budget <= 0 && hash != from { // a position cannot fall between keys of one hash
				t.Counted = databases.Position(db, hash)
				return false
			}
			t.AddKeys(db, 1)
			from, budget = hash, budget-1-len(value)>>10
			return true
		})
	}
	return budget
}

func (m *Machine) tableChanged(s shard.ID) {
	if n := len(m.unsaved); n == 0 || m.unsaved[n-1] != s {
		m.unsaved = append(m.unsaved, s)
	}
}

// saveTables stores the tables that an entry has changed, once each.
func (m *Machine) saveTables(tx Tx) {
	slices.Sort(m.unsaved)
	for _, s := range slices.Compact(m.unsaved) {
		if t := m.tables[s]; t != nil {
			tx.Put(appendTableRow(m.slab.take(prefixLen+hashLen), s, m.state.Shards[s].Birth), t.Append(m.slab.take(t.Size())))
		}
	}
	m.unsaved = m.unsaved[:0]
}

// hintTable has the next Tick continue the work of a table, if it has any.
func (m *Machine) hintTable(tx Tx, s shard.ID) {
	if m.tables[s].Unfinished() {
		m.putHint(tx, appendTableRow(nil, s, m.state.Shards[s].Birth), max(m.clock, 1))
	}
}

// tableArrived takes over the table in a chunk, which ReadChunk has checked.
func (m *Machine) tableArrived(tx Tx, row, value []byte) {
	s, _ := copyOf(row)
	m.tables[s], _ = databases.Decode(value)
	m.hasCaches = m.hasCaches || m.tables[s].Caches.Num != 0
	m.hintTable(tx, s)
}

func (m *Machine) loadTables(r Reader) (err error) {
	r.Scan([]byte{tableRow}, []byte{tableRow}, func(row, value []byte) bool {
		t, bad := databases.Decode(value)
		if bad = cmp.Or(checkTablePlace(row[min(len(row), prefixLen):]), bad); bad != nil {
			err = unknownRow(row, bad)
		} else if s, birth := copyOf(row); m.holds(s, birth) {
			m.tables[s] = t
			m.hasCaches = m.hasCaches || t.Caches.Num != 0
		}
		return err == nil
	})
	return err
}

// table returns the stored table of a shard, or nil.
func (v *View) table(r Reader, s shard.ID) *databases.Table {
	if v.version < version.DatabaseTables {
		return nil
	}
	row := appendTableRow(nil, s, v.shards[s].birth)
	value, ok := r.Get(row)
	if !ok {
		return nil
	}
	t, err := databases.Decode(value)
	if !known(r, row, err) {
		return nil
	}
	return t
}

// WantsCount says whether a Count entry should follow a request that has found so many keys in a
// shard. now is the leader's log time.
func (v *View) WantsCount(r Reader, s shard.ID, keys int, now int64) bool {
	if v.version < version.DatabaseTables || keys < minCounted {
		return false
	}
	t := v.table(r, s)
	return t == nil || t.Behind() || t.CountUntil < max(now, v.clock)+countLease/2
}

// anyDue says whether a key of the group may have expired without being deleted. One that expired
// while it was locked has had its hint postponed.
func (v *View) anyDue() bool { return v.due != 0 && v.due <= v.clock+lockedRecheck }

// mayHaveExpired is anyDue for one shard.
func (v *View) mayHaveExpired(r Reader, s shard.ID) (found bool) {
	if !v.anyDue() {
		return false
	}
	prefix := prefixOf(hintRow, s, v.shards[s].birth)
	from, to := appendTime(slices.Clone(prefix), v.due), appendTime(prefix, v.clock+lockedRecheck+1)
	r.ScanRange(from, to, false, func(_, _ []byte) bool {
		found = true
		return false
	})
	return found
}

// KeyCount returns the number of keys in a database of a served shard. If ok is false, only a walk
// can tell: they are not counted, or many have expired or are about to.
func (v *View) KeyCount(r Reader, s shard.ID, db uint8) (n int64, ok bool) {
	t := v.table(r, s)
	if t == nil || !t.Complete(db) {
		return 0, false
	}
	if t.Keys(db) == 0 || !v.anyDue() {
		return t.Keys(db), true
	}
	horizon := v.clock + lockedRecheck
	keys, prefix := v.keyPrefix(s, db), prefixOf(hintRow, s, v.shards[s].birth)
	due, hints := map[string]bool{}, 0
	r.Scan(prefix, appendTime(slices.Clone(prefix), v.due), func(row, tag []byte) bool {
		if !known(r, row, checkHint(row[prefixLen:], tag)) || timeOf(row[prefixLen:]) > horizon {
			return false
		}
		if target := appendTarget(nil, row, tag); bytes.HasPrefix(target, keys) && !due[string(target)] {
			value, _ := getValue(r, target)
			due[string(target)] = true
			if v.hides(db, target[len(keys)+hashLen:], value) {
				n--
			}
		}
		hints++
		return hints <= maxDueHints
	})
	return t.Keys(db) + n, hints <= maxDueHints
}
