package machine

import (
	"bytes"
	"container/heap"
	"math/bits"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// Limits of one Tick, so that an entry stays a small transaction. The leader
// proposes another one while Result.More says so.
const (
	MaxHintsPerTick = 512
	MaxLanesPerTick = 512
)

// laneSweep is how long, in ms, idle lanes may wait for company: without it
// each of a thousand lanes would ask for a Tick of its own.
const laneSweep = 10_000

// exactHint is the remaining life, in ms, below which a hint names the very
// time.
const exactHint = 4096

// hintTime places the hint of an expiry. Far ahead it is rounded down to an
// eighth of the remaining life, and placed anew when it is reached: so a key
// whose life is prolonged again and again has a handful of hints, not one for
// each time, though its old one is never looked up.
func hintTime(at, now int64) int64 {
	left := at - now
	if left < exactHint {
		return at
	}
	grain := int64(1) << (bits.Len64(uint64(left)) - 4) // between a 16th and an 8th of left
	return at &^ (grain - 1)
}

// hintExpiry gives a key that has moved in its hint.
func (m *Machine) hintExpiry(tx Tx, row, value []byte) {
	if v, _ := kv.ReadValue(value); m.nextVisit(v) != 0 {
		m.hint(tx, row, m.nextVisit(v))
	}
}

// hint makes a Tick visit a row: a key that may expire, lose fields or need upkeep, or a dropped collection.
func (m *Machine) hint(tx Tx, target []byte, at int64) {
	// Each time a hint is placed anew, at most an eighth of the life is left.
	m.hinted += int64(1 + (bits.Len64(uint64(max(0, at-m.clock)/exactHint))+2)/3)
	m.putHint(tx, target, at)
}

func (m *Machine) putHint(tx Tx, target []byte, at int64) {
	s, birth := copyOf(target)
	place, tag := target[prefixLen:], target[:1:1]
	if tag[0] == dataRow {
		tag = nil
	}
	when := hintTime(at, m.clock)
	row := m.slab.take(prefixLen + timeLen + len(place))
	row = appendTime(appendPrefix(row, hintRow, s, birth), when)
	tx.Put(append(row, place...), tag)
	m.dueAt(s, when)
	if m.resume != nil && when <= timeOf(m.resume[prefixLen:]) {
		m.resume = nil
	}
}

// appendTarget appends to an empty slice the row that a hint names, given the hint's value.
func appendTarget(b, hint, tag []byte) []byte {
	b = append(append(append(b, dataRow), hint[1:prefixLen]...), hint[prefixLen+timeLen:]...)
	copy(b, tag)
	return b
}

func (m *Machine) dueAt(s shard.ID, when int64) {
	if m.due[s] == 0 || when < m.due[s] {
		m.due[s] = when
	}
	if m.state.Shards[s].Status.Serves() && (m.next == 0 || when < m.next) {
		m.next = when
		m.view = nil
	}
}

// NextExpiry returns the log time at which a Tick has something to do, ms; ok
// is false if nothing will expire. Shards that are frozen or on their way here
// do not count: no Tick touches them, so a leader that waited for them would
// propose for ever.
func (m *Machine) NextExpiry() (at int64, ok bool) {
	at = m.next
	if len(m.idle) > 0 {
		lane := m.idle[0].last + shard.LaneTTL + 1
		lane += laneSweep - lane%laneSweep
		if at == 0 || lane < at {
			at = lane
		}
	}
	return at, at != 0
}

// expire deletes the keys and lanes that are due, as many as one entry may.
func (m *Machine) expire(tx Tx, reserved txn.Reserved) (gone, keys int, more bool) {
	left, budget := MaxHintsPerTick, cleanupRows
	for s, due := range m.due {
		if due == 0 || due > m.clock || !m.expires(shard.ID(s)) {
			continue
		}
		n, used := m.expireKeys(tx, shard.ID(s), reserved, left, &budget)
		keys, left = keys+n, left-used
		if left == 0 {
			break
		}
	}
	m.findNext()
	n, moreLanes := m.expireLanes(tx)
	return keys + n, keys, moreLanes || m.next != 0 && m.next <= m.clock
}

// expires says whether keys of a shard may go now.
func (m *Machine) expires(s shard.ID) bool {
	return m.state.Shards[s].Status.Serves()
}

// findNext recomputes next, after hints were used up or a shard changed.
func (m *Machine) findNext() {
	m.next = 0
	for s, due := range m.due {
		if due != 0 && (m.next == 0 || due < m.next) && m.expires(shard.ID(s)) {
			m.next = due
		}
	}
}

// firstHint returns the prefix of a shard's hints, and where a scan of them starts.
func (m *Machine) firstHint(s shard.ID) (prefix, from []byte) {
	prefix = prefixOf(hintRow, s, m.state.Shards[s].Birth)
	from = appendTime(slices.Clone(prefix), m.due[s]) // behind all that were deleted before
	if bytes.HasPrefix(m.resume, from) {
		from = m.resume // or each Tick would pass the tombstones of all hints of the same time
	}
	return prefix, from
}

// expireKeys follows up to limit due hints of a shard. budget is that of cleanUp.
func (m *Machine) expireKeys(tx Tx, s shard.ID, reserved txn.Reserved, limit int, budget *int) (gone, used int) {
	prefix, from := m.firstHint(s)
	var hints, targets [][]byte
	m.due[s] = 0
	tx.Scan(prefix, from, func(row, value []byte) bool {
		if !known(tx, row, checkHint(row[prefixLen:], value)) {
			return false
		}
		if at := timeOf(row[prefixLen:]); at > m.clock || len(hints) == limit {
			if m.due[s] = at; at <= m.clock {
				m.resume = slices.Clone(row)
			}
			return false
		}
		hints = append(hints, append(m.slab.take(len(row)), row...))
		targets = append(targets, appendTarget(m.slab.take(len(row)-timeLen), row, value))
		return true
	})
	for _, row := range hints {
		tx.Delete(row)
	}
	for _, data := range targets {
		if data[0] == tableRow {
			*budget = m.continueTable(tx, s, max(*budget, minCleanupRows))
			continue
		}
		value, ok := tx.Get(data)
		if !ok || isFlushed(data, m.generations(s)) {
			continue
		}
		if data[0] == cleanupRow {
			*budget = m.cleanUp(tx, data, value, max(*budget, minCleanupRows))
			continue
		}
		switch val, ok := readValue(tx, data, value); {
		case !ok:
		case kv.Expired(val, m.clock) && m.lockedRow(data):
			m.putHint(tx, data, m.clock+lockedRecheck)
		case m.holdsExpired(s, val):
			m.putHint(tx, data, m.nextHeldVisit())
		case kv.Expired(val, m.clock) && data[0] == watchRow:
			tx.Delete(data)
		case kv.Expired(val, m.clock):
			tx.Delete(data)
			m.noteExpiry(data)
			m.dropElements(tx, data, val)
			m.emitChanged(s, data, 0)
			m.countRow(s, data, -1)
			m.measureRow(s, data, val, -1)
			m.emitExpired(tx, s, data, val)
			if db, _ := splitKeyRow(data); db != kv.FunctionDB {
				gone++
			}
		case val.Layout.Unfinished():
			db, place := splitKeyRow(data)
			m.upkeep.report(m.version, db, place[hashLen:], val)
			m.putHint(tx, data, m.nextVisit(val))
		case val.FieldTimes().Due(m.clock):
			*budget = m.expireFields(tx, s, data, reserved, max(*budget, minCleanupRows))
		case val.HasFieldTimes():
			m.putHint(tx, data, m.nextVisit(val))
		case val.ExpireAt != 0:
			m.putHint(tx, data, val.ExpireAt)
		}
	}
	return gone, len(hints)
}

// expireLanes forgets lanes that were idle for LaneTTL, least recently used
// first. Lanes of a frozen shard, whose table is being copied, are not queued.
func (m *Machine) expireLanes(tx Tx) (gone int, more bool) {
	horizon := m.clock - shard.LaneTTL
	for len(m.idle) > 0 && m.idle[0].last < horizon {
		if gone == MaxLanesPerTick {
			return gone, true
		}
		l := heap.Pop(&m.idle).(idleLane)
		h := m.state.Shards[l.shard]
		rec, ok := m.dedup[l.shard].Get(l.lane)
		if !ok || h.Birth != l.birth {
			continue
		}
		if rec.Last > l.last { // used since it was queued: its turn is a later one
			l.last = rec.Last
			heap.Push(&m.idle, l)
			continue
		}
		m.dedup[l.shard].Delete(l.lane)
		tx.Delete(m.laneRow(l.shard, l.lane))
		gone++
	}
	return gone, false
}
