package machine

import (
	"encoding/binary"
	"slices"

	"shardkv/group/databases"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// These limits decide which rows an entry writes, so they are part of the log's format.
const (
	// A collection within these is deleted with its key; a larger one by Ticks.
	inlineLen   = 16
	inlineBytes = 16 << 10

	// A collection up to renewBytes is copied to a new ID once it has renewTombstones
	// and four more for each element. Otherwise scans of a short queue would pass the
	// tombstones of all that went through it, until the store's next compaction.
	renewTombstones = 256
	renewBytes      = 1 << 20

	// A Tick deletes about cleanupRows element rows, and minCleanupRows for each
	// further hint. A row counts once more for each KiB.
	cleanupRows    = 4 * MaxHintsPerTick
	minCleanupRows = 8
)

// write puts or deletes one key. Outside caches, SET stays a blind write in a shard that does not count
// and never had a collection, but see samplesHint. id is 0, or what an
// intent has reserved for the case that the collection needs a new ID.
func (m *Machine) write(tx Tx, s shard.ID, w kv.Write, id uint64) {
	m.noteDatabase(s, w.DB)
	row := m.slab.take(prefixLen + databases.MaxPrefixLen + hashLen + len(w.Key))
	row = appendPlace(appendKeyPrefix(row, s, m.state.Shards[s].Birth, m.generations(s).Prefix(w.DB)), w.Key)
	if !w.Upkeep {
		m.noteWrite(tx, s, row, id != 0)
		m.emitChanged(s, row, w.Origin)
	}
	var old kv.Value
	var found bool
	sampled := m.samplesHint(s, row)
	cached := m.tables[s].Cache(w.DB) != nil
	if m.counts(s) || m.lastID[s] != 0 || sampled || cached {
		if old, found = getValue(tx, row); found && w.Delete {
			m.countRow(s, row, -1)
		} else if !found && !w.Delete {
			m.countRow(s, row, 1)
		}
		if found && cached {
			m.measureRow(s, row, old, -1)
		}
	}
	if sampled {
		m.noteStaleHint(tx, s, old, &w)
	}
	if t := w.Value.Type; m.signal != nil && (t == kv.List || t == kv.ZSet || t == kv.Stream || old.Type == kv.Stream) {
		m.signal(w.Key)
	}
	if dropsElements(old, &w) {
		m.dropElements(tx, row, old)
		old = kv.Value{}
	}
	if w.Delete {
		tx.Delete(row)
		return
	}
	v := w.Value
	if v.Type != kv.String {
		v.ID, v.Revision, v.Tombstones = old.ID, old.Revision+1, old.Tombstones
		v.Packed = old.Packed
		v = m.writeElements(tx, row, v, w.Elements, id)
	}
	tx.Put(row, v.AppendStored(m.slab.take(v.StoredSize())))
	if cached {
		m.measureRow(s, row, v, 1)
		if !found || !w.NoTouch && !w.Upkeep {
			m.noteUse(w.DB, w.Key)
		}
	}
	if v.ExpireAt != 0 && v.ExpireAt != old.ExpireAt || v.Layout.Unfinished() && !old.Layout.Unfinished() {
		m.hint(tx, row, m.nextVisit(v))
	}
	if v.HasFieldTimes() {
		m.hintFields(tx, row, old, v)
	}
	m.upkeep.report(m.version, w.DB, w.Key, v)
}

// dropsElements says whether a write ends the collection that its key holds. A single page that
// replaces another takes its row, since the store reclaims an overwritten row for less than a deleted one.
func dropsElements(old kv.Value, w *kv.Write) bool {
	return w.Delete || w.Value.ID == 0 && !(old.IsSinglePage() && w.Value.IsSinglePage())
}

// elementPrefix returns the prefix of a collection, given the row of its key. It is short enough to be
// inlined, which keeps the prefix off the heap.
func elementPrefix(keyRow []byte, id uint64) []byte {
	return appendCollectionPrefix(make([]byte, 0, elementPrefixLen), keyRow, id)
}

func singlePageRow(keyRow []byte, header kv.Value) []byte {
	return append(elementPrefix(keyRow, header.ID), kv.SinglePageSub...)
}

func appendCollectionPrefix(b, keyRow []byte, id uint64) []byte {
	s, birth := copyOf(keyRow)
	_, place := splitKeyRow(keyRow)
	return appendElementPrefix(b, s, birth, placeHash(place), id)
}

// writeElements applies changes to a collection and returns its header. A packed collection counts
// tombstones and changes its ID as any other, so that transactions cannot tell the two apart.
func (m *Machine) writeElements(tx Tx, keyRow []byte, v kv.Value, changes []kv.Element, id uint64) kv.Value {
	before := v.Packed
	if v.ID == 0 || before != nil {
		v.Packed = m.pack(v, changes)
	}
	if v.ID == 0 {
		v.ID = m.newID(tx, keyRow, id)
		id = 0
	}
	v.Tombstones += deletions(changes)
	prefix := elementPrefix(keyRow, v.ID)
	if v.Packed == nil {
		m.unpack(tx, prefix, before)
		for _, e := range changes {
			m.writeElement(tx, prefix, e)
		}
	}
	if !needsRenewal(v) {
		return v
	}
	v.Tombstones = 0
	if v.Packed != nil {
		v.ID = m.newID(tx, keyRow, id)
		return v
	}
	v.ID = 0
	return m.writeElements(tx, keyRow, v, takeElements(tx, prefix), id)
}

func (m *Machine) writeElement(tx Tx, prefix []byte, e kv.Element) {
	row := append(append(m.slab.take(len(prefix)+len(e.Sub)), prefix...), e.Sub...)
	switch {
	case !e.Delete:
		tx.Put(row, append(m.slab.take(len(e.Value)), e.Value...))
	case e.Freed > 0:
		deleteSized(tx, row, int64(int(e.Freed)-len(e.Sub)))
	default:
		tx.Delete(row)
	}
}

// newID returns the ID that an intent has reserved, or else the next of the key's shard.
func (m *Machine) newID(tx Tx, keyRow []byte, reserved uint64) uint64 {
	if reserved != 0 {
		return reserved
	}
	s, _ := copyOf(keyRow)
	return m.takeIDs(tx, s, 1)
}

func deletions(changes []kv.Element) (n int64) {
	for _, e := range changes {
		if e.Delete {
			n++
		}
	}
	return n
}

func needsRenewal(v kv.Value) bool {
	return v.Bytes <= renewBytes && v.Tombstones >= renewTombstones+max(4*v.Len, v.Bytes/64)
}

// valueAfter returns what write, given a reserved ID, stores for a key that holds old, apart from Packed.
func valueAfter(old kv.Value, w *kv.Write, id uint64) kv.Value {
	v := w.Value
	if v.Type == kv.String {
		return v
	} else if dropsElements(old, w) {
		old = kv.Value{ID: id}
	}
	v.ID, v.Revision, v.Tombstones = old.ID, old.Revision+1, old.Tombstones
	v.Tombstones += deletions(w.Elements)
	if needsRenewal(v) {
		v.ID, v.Tombstones = id, 0
	}
	return v
}

// takeElements deletes the rows of a small collection and returns them.
func takeElements(tx Tx, prefix []byte) (taken []kv.Element) {
	scanElements(tx, prefix, kv.Range{}, func(sub, value []byte) bool {
		taken = append(taken, kv.Element{Sub: slices.Clone(sub), Value: slices.Clone(value)})
		return true
	})
	for _, e := range taken {
		tx.Delete(slices.Concat(prefix, e.Sub))
	}
	return taken
}

// deleteElements is takeElements without the copies of the values.
func deleteElements(tx Tx, prefix []byte) {
	dead := make([][]byte, 0, inlineLen)
	scanElements(tx, prefix, kv.Range{}, func(sub, _ []byte) bool {
		dead = append(dead, slices.Concat(prefix, sub))
		return true
	})
	for _, row := range dead {
		tx.Delete(row)
	}
}

// dropElements disposes of the rows of a value that its key no longer holds.
func (m *Machine) dropElements(tx Tx, keyRow []byte, old kv.Value) {
	if old.Type == kv.String || old.Packed != nil {
		return
	}
	if old.IsSinglePage() {
		deleteSized(tx, singlePageRow(keyRow, old), old.StringSize())
		return
	}
	if old.Len <= inlineLen && old.Bytes <= inlineBytes {
		deleteElements(tx, elementPrefix(keyRow, old.ID))
		return
	}
	s, birth := copyOf(keyRow)
	_, place := splitKeyRow(keyRow)
	row := append(binary.BigEndian.AppendUint64(prefixOf(cleanupRow, s, birth), old.ID), place[:hashLen]...)
	tx.Put(row, nil)
	m.hintCleanup(tx, row, nil)
	m.hinted += (2*old.Len + old.Bytes>>10) * MaxHintsPerTick / cleanupRows
}

func (m *Machine) hintCleanup(tx Tx, row, _ []byte) { m.hint(tx, row, max(m.clock, 1)) }

// cleanUp deletes the next rows of a dropped collection, beginning at a subkey. It
// returns what is left of a budget of rows.
func (m *Machine) cleanUp(tx Tx, row, from []byte, budget int) int {
	s, birth := copyOf(row)
	prefix := appendElementPrefix(nil, s, birth, placeHash(row[prefixLen+idLen:]), binary.BigEndian.Uint64(row[prefixLen:]))
	var dead []sizedRow
	var next []byte
	scanElements(tx, prefix, kv.Range{From: from}, func(sub, value []byte) bool {
		if budget <= 0 {
			next = slices.Clone(sub)
			return false
		}
		dead = append(dead, sizedRow{slices.Concat(prefix, sub), int64(len(value))})
		budget -= 1 + len(value)>>10
		return true
	})
	for _, element := range dead {
		deleteSized(tx, element.row, element.valueLen)
	}
	if next == nil {
		tx.Delete(row)
	} else {
		tx.Put(row, next)
		m.putHint(tx, row, m.clock)
	}
	return budget
}

// takeIDs returns the first of n IDs for new collections. The counter moves with the shard, which
// keeps IDs unique across groups.
func (m *Machine) takeIDs(tx Tx, s shard.ID, n uint64) uint64 {
	m.lastID[s] += n
	tx.Put(append(prefixOf(counterRow, s, m.state.Shards[s].Birth), 0), binary.BigEndian.AppendUint64(nil, m.lastID[s]))
	return m.lastID[s] - n + 1
}

func (m *Machine) setLastID(_ Tx, row, value []byte) {
	s, _ := copyOf(row)
	m.lastID[s] = binary.BigEndian.Uint64(value)
}
