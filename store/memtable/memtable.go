// Package memtable holds the versions of rows that are not yet in a table file.
// It has no log of its own: a restart replays Raft's.
//
// A hash map serves point reads and a B-tree for each partition serves scans. A row
// enters its tree when a scan first reaches the partition, so writes that are never
// scanned do not pay for the order.
package memtable

import (
	"sync"
	"unsafe"

	"github.com/google/btree"
)

const (
	// RowOverhead is the memory that a version takes beside its row and value.
	RowOverhead       = 160
	partitionOverhead = 256
	treeOverhead      = 512 // of a B-tree with one row
	sortedOverhead    = 64  // of a row that is in a B-tree
	// diskOverhead is what a version takes in a table file beside those.
	diskOverhead = 32
	// maxPending bounds the versions that are not yet in the map. Inserting many
	// at once takes half the time, because the map stays in the CPU's cache.
	maxPending = 8192
)

// Write is one change of a row. Its slices never change once it is in a Table.
type Write struct {
	Row, Value []byte
	Delete     bool
}

// Size estimates the bytes that the write takes on disk.
func (w Write) Size() int64 { return int64(len(w.Row) + len(w.Value) + diskOverhead) }

// Key returns the row as a map key, without a copy.
func (w Write) Key() string { return unsafe.String(unsafe.SliceData(w.Row), len(w.Row)) }

// rowVersion is a row as the batch at one index left it.
type rowVersion struct {
	Write
	index uint64
	older *rowVersion
}

// at returns the newest version up to index, or nil.
func (v *rowVersion) at(index uint64) *rowVersion {
	for v != nil && v.index > index {
		v = v.older
	}
	return v
}

// Table is a memtable. It is safe for concurrent use.
type Table struct {
	Base uint64 // the last index before this table took the writes

	mu         sync.RWMutex
	rows       map[string]*rowVersion   // the newest version of each row
	partitions map[Partition]*partition // the same, for scans
	ordered    *btree.BTreeG[Partition] // the keys of partitions
	bytes      int64
	batches    []batch // oldest first
	inserted   int     // so many of them are in the maps
	numPending int     // versions in the others
}

// batch has the rows that were written at an index. Once it is inserted, it may hold other versions of them.
type batch struct {
	index    uint64
	versions []rowVersion
}

// New returns a table sized for so many rows. Growing a map doubles its cost.
func New(base uint64, rows int) *Table {
	return &Table{
		Base:       base,
		rows:       make(map[string]*rowVersion, rows),
		partitions: map[Partition]*partition{},
		ordered:    btree.NewOrderedG[Partition](treeDegree),
	}
}

// Add adds a batch, in which the last write of a row wins.
func (t *Table) Add(index uint64, writes []Write) {
	if len(writes) == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	versions := make([]rowVersion, len(writes))
	for i, w := range writes {
		versions[i] = rowVersion{Write: w, index: index}
		t.bytes += int64(len(w.Row) + len(w.Value) + RowOverhead)
	}
	t.batches = append(t.batches, batch{index, versions})
	if t.numPending += len(versions); t.numPending >= maxPending {
		t.insertPending()
	}
}

func (t *Table) insertPending() {
	for _, b := range t.batches[t.inserted:] {
		for i := range b.versions {
			t.insert(&b.versions[i])
		}
	}
	t.inserted, t.numPending = len(t.batches), 0
}

func (t *Table) insert(v *rowVersion) {
	if newest := t.rows[v.Key()]; newest != nil {
		*newest, *v = *v, *newest // in place, so that neither map changes
		newest.older = v
		return
	}
	t.rows[v.Key()] = v
	id := PartitionOf(v.Row)
	p := t.partitions[id]
	if p == nil {
		p = new(partition)
		t.partitions[id] = p
		t.ordered.ReplaceOrInsert(id)
		t.bytes += partitionOverhead
	}
	p.rows = append(p.rows, v)
}

// readLock takes mu for reading, once all earlier batches are in the maps.
func (t *Table) readLock() {
	t.mu.RLock()
	if t.numPending == 0 {
		return
	}
	t.mu.RUnlock()
	t.mu.Lock()
	t.insertPending()
	t.mu.Unlock()
	t.mu.RLock()
}

// Size returns the bytes of memory that the table holds.
func (t *Table) Size() int64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.bytes
}

// Len returns an upper bound on the number of rows.
func (t *Table) Len() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.rows) + t.numPending
}

// Get returns the newest write of a row up to index, if the table has one.
func (t *Table) Get(row []byte, index uint64) (w Write, ok bool) { return t.Between(row, 0, index) }

// Between returns the newest write of a row from one index to another, both included.
func (t *Table) Between(row []byte, first, last uint64) (w Write, ok bool) {
	t.readLock()
	defer t.mu.RUnlock()
	if v := t.rows[string(row)].at(last); v != nil && v.index >= first {
		return v.Write, true
	}
	return Write{}, false
}
