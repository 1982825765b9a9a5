package machine

import (
	"bytes"
	"slices"

	"shardkv/group/databases"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// A key does not tell where its hint is, and a SET does not even look at the key. So a hint
// outlives the expiry that it was placed for, until it is due or a sweep finds it.

// These are part of the log's format from cluster version 5 on.
const (
	// farHint is how far ahead, in ms, a stale hint is worth a sweep.
	farHint = 10 * 60 * 1000
	// The writes to one key in hintSample look whether they leave a stale hint.
	hintSample = 16
	// sweepDelay is how long, in ms, a sweep waits for further stale hints.
	sweepDelay = 10_000
)

// samplesHint says whether a write to a row must call noteStaleHint.
func (m *Machine) samplesHint(s shard.ID, row []byte) bool {
	if m.version < version.HintSweeps || m.due[s] == 0 { // without any hint there is no stale one
		return false
	}
	_, place := splitKeyRow(row)
	return placeHash(place)%hintSample == 0 && (m.tables[s] == nil || !m.tables[s].SweepPlanned())
}

// noteStaleHint follows a sampled write to a key that held old.
func (m *Machine) noteStaleHint(tx Tx, s shard.ID, old kv.Value, w *kv.Write) {
	before := hintTime(m.nextVisit(old), m.clock)
	if before <= m.clock+farHint || !w.Delete && before == hintTime(m.nextVisit(w.Value), m.clock) {
		return
	}
	m.table(s).StaleHints += hintSample
	m.tableChanged(s)
	m.sweepIfStale(tx, s)
}

// sweepIfStale plans a sweep once a third of a shard's hints is stale. So a stale hint costs
// three lookups on average.
func (m *Machine) sweepIfStale(tx Tx, s shard.ID) {
	if t := m.tables[s]; len(t.Sweep) == 0 && t.StaleHints > t.LiveHints/2 {
		m.planSweep(tx, s)
	}
}

func (m *Machine) planSweep(tx Tx, s shard.ID) {
	m.table(s).BeginSweep()
	m.tableChanged(s)
	m.putHint(tx, appendTableRow(nil, s, m.state.Shards[s].Birth), m.clock+sweepDelay)
}

// sweptHintRows returns what a hint counts in a budget of rows. A sweep that ordinary writes
// cause must not make a Tick longer than expiry does.
func (m *Machine) sweptHintRows() int {
	if m.version < version.HintSweeps {
		return 1
	}
	return cleanupRows / MaxHintsPerTick
}

// sweepHints deletes the next hints of keys that are gone. From cluster version 5 on it also
// leaves each key only one far hint, and from 9 on none that comes late. It returns what is left of a budget of rows.
func (m *Machine) sweepHints(tx Tx, s shard.ID, t *databases.Table, budget int) int {
	prefix, last := prefixOf(hintRow, s, m.state.Shards[s].Birth), t.Sweep
	var stale [][]byte
	var misplaced []visit
	t.Sweep = nil
	from := max(string(last), string(appendTime(nil, m.due[s]))) // behind the tombstones of past hints
	tx.Scan(prefix, append(slices.Clone(prefix), from...), func(row, tag []byte) bool {
		if !known(tx, row, checkHint(row[prefixLen:], tag)) {
			return false
		}
		at := row[prefixLen : prefixLen+timeLen+hashLen]
		if budget <= 0 && !bytes.Equal(at, last) {
			t.Sweep = slices.Clone(at)
			return false
		}
		target := appendTarget(nil, row, tag)
		value, ok := tx.Get(target)
		last = slices.Clone(at)
		budget -= m.sweptHintRows() + len(value)>>10
		switch isKey := len(tag) == 0 || tag[0] == dbRow; {
		case isKey && !ok:
			stale = append(stale, slices.Clone(row))
		case isKey && m.version >= version.HintSweeps:
			v, _ := readValue(tx, target, value)
			next := m.nextVisit(v)
			if next != 0 {
				t.LiveHints++
			}
			parked := m.version >= version.ParkedHints && next != 0 && timeOf(at) > max(next, m.clock)
			if parked || timeOf(at) > m.clock+farHint && timeOf(at) != hintTime(next, m.clock) {
				stale = append(stale, slices.Clone(row))
				misplaced = append(misplaced, visit{target, next})
			}
		}
		return true
	})
	for _, row := range stale {
		tx.Delete(row)
	}
	for _, v := range misplaced {
		if v.at != 0 {
			m.putHint(tx, v.row, v.at)
		}
	}
	return budget
}

// visit is when a Tick must next look at a row, or 0.
type visit struct {
	row []byte
	at  int64
}
