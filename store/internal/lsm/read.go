package lsm

import (
	"bytes"
	"slices"
	"sort"

	"github.com/dgraph-io/badger/v4/table"

	"shardkv/store/internal/memtable"
	"shardkv/store/internal/sstable"
)

// Get returns a copy of the value that row has at index.
func (t *Tree) Get(row []byte, index uint64) (value []byte, ok bool, err error) {
	t.catalogMu.RLock() // before Guard checks the latch, which is set if the catalog is nil
	defer t.catalogMu.RUnlock()
	err = t.conf.Latch.Guard(func() (err error) {
		value, ok, err = t.catalog.Get(row, index)
		return err
	})
	return value, ok, err
}

// rebuildCatalog shows lookups the current tables. It must follow every change
// of a level, before a table that left is unmapped.
func (t *Tree) rebuildCatalog() error {
	t.rebuildMu.Lock()
	defer t.rebuildMu.Unlock()
	var next sstable.Catalog
	err := t.conf.Latch.Guard(func() error {
		next = t.catalog.Rebuild(t.allTables())
		return nil
	})
	t.catalogMu.Lock()
	defer t.catalogMu.Unlock()
	t.catalog = next
	return err
}

// Iterator yields the newest version of each row up to an index, tombstones included.
type Iterator struct {
	entries sstable.Iterator
	prefix  []byte
	index   uint64
	last    []byte // the row that Next has passed
}

// Scan calls fn, inside the latch's Guard, with an iterator over the rows with
// a prefix, positioned at from, which is not empty and not below the prefix.
func (t *Tree) Scan(index uint64, prefix, from []byte, fn func(*Iterator) error) error {
	return t.conf.Latch.Guard(func() error {
		it, key := &Iterator{prefix: prefix, index: index}, sstable.FirstKey(from)
		defer func() { t.warnUnremoved(it.entries.Close()) }()
		t.levels[0].WithTables(func(tables []*table.Table) {
			for i := range slices.Backward(tables) {
				it.addRun(tables[i:i+1], key)
			}
		})
		for _, l := range t.levels[1:] { // top down, as in allTables
			l.WithTables(func(tables []*table.Table) { it.addRun(tables, key) })
		}
		it.SeekGE(from)
		return fn(it)
	})
}

// addRun adds those tables of a run that may have the prefix from key on.
func (it *Iterator) addRun(tables []*table.Table, key []byte) {
	tables = sstable.From(tables, key)
	end := sort.Search(len(tables), func(i int) bool {
		first := firstRow(tables[i])
		return bytes.Compare(first, it.prefix) > 0 && !bytes.HasPrefix(first, it.prefix)
	})
	if end > 0 {
		it.entries.AddRun(tables[:end]...)
	}
}

// Current returns the current write, which is valid until the iterator moves.
// Its Row is nil at the end.
func (it *Iterator) Current() (memtable.Write, error) {
	for ; it.entries.Valid(); it.entries.Next() {
		e := it.entries.Entry()
		if !bytes.HasPrefix(e.Row(), it.prefix) {
			break
		}
		if e.Version() <= it.index && !bytes.Equal(e.Row(), it.last) {
			return memtable.Write{Row: e.Row(), Value: e.Value, Delete: e.Delete}, nil
		}
	}
	return memtable.Write{}, it.entries.Err()
}

// Next moves past the row that Current has returned.
func (it *Iterator) Next() {
	it.last = append(it.last[:0], it.entries.Entry().Row()...)
	it.entries.Next()
}

// SeekGE moves forward to the first row that is not below row.
func (it *Iterator) SeekGE(row []byte) { it.entries.SeekGE(row) }
