package lsm

import (
	"slices"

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
type Iterator = sstable.Rows

// Scan calls fn, inside the latch's Guard, with an iterator at the first row
// within b, whose Lo is not empty.
func (t *Tree) Scan(index uint64, b memtable.Bounds, fn func(*Iterator) error) error {
	return t.conf.Latch.Guard(func() error {
		it := &Iterator{Bounds: b, Index: index}
		defer func() { t.warnUnremoved(it.Close()) }()
		t.levels[0].WithTables(func(tables []*table.Table) {
			for i := range slices.Backward(tables) {
				it.AddRun(tables[i : i+1])
			}
		})
		for _, l := range t.levels[1:] { // top down, as in allTables
			l.WithTables(it.AddRun)
		}
		it.First()
		return fn(it)
	})
}
