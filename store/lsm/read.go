package lsm

import (
	"slices"

	"shardkv/store/memtable"
	"shardkv/store/sstable"
)

// Get returns a copy of the value that row has at index.
func (t *Tree) Get(row []byte, index uint64) (value []byte, ok bool, err error) {
	t.catalogMu.RLock() // before Guard checks the latch, which is set if the catalog is nil
	defer t.catalogMu.RUnlock()
	err = t.conf.Latch.Guard(func() (err error) {
		value, ok, err = t.catalog.Get(t.conf.Cache, row, index)
		return err
	})
	return value, ok, err
}

// Prefetch starts the disk read for a later Get, which reports any error.
func (t *Tree) Prefetch(row []byte, index uint64) {
	t.catalogMu.RLock()
	defer t.catalogMu.RUnlock()
	_ = t.conf.Latch.Guard(func() error {
		t.catalog.Prefetch(t.conf.Cache, row, index)
		return nil
	})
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
	old := t.catalog
	t.catalogMu.Lock()
	t.catalog = next
	t.catalogMu.Unlock()
	old.Evict(t.conf.Cache, next)
	return err
}

// Iterator yields the newest version of each row up to an index, tombstones included.
type Iterator = sstable.Rows

// Scan calls fn, inside the latch's Guard, with an iterator at the first row
// within b, whose Lo is not empty.
func (t *Tree) Scan(index uint64, b memtable.Bounds, fn func(*Iterator) error) error {
	return t.conf.Latch.Guard(func() error {
		it := &Iterator{Bounds: b, Index: index, Cache: t.conf.Cache}
		defer func() { t.warnUnremoved(it.Close()) }()
		t.levels[0].WithTables(func(tables []*sstable.Table) {
			for i := range slices.Backward(tables) {
				if tables[i].MayOverlap(b) {
					it.AddRun(tables[i : i+1])
				}
			}
		})
		for _, l := range t.levels[1:] { // top down, as in allTables
			l.WithTables(it.AddRun)
		}
		it.First()
		return fn(it)
	})
}

// preciseExtents is the size of a tree up to which Extents touches every block. In a larger
// one, no single value is a large share of the data.
const preciseExtents = 1 << 30

// Extents is sstable.Extents for all tables.
func (t *Tree) Extents(fn func(row []byte, bytes int)) error {
	var held []*sstable.Table
	for _, l := range t.levels { // top down, as in allTables
		l.WithTables(func(tables []*sstable.Table) {
			for _, table := range tables {
				table.IncrRef()
			}
			held = append(held, tables...)
		})
	}
	defer func() {
		for _, table := range held {
			t.warnUnremoved(table.DecrRef())
		}
	}()
	precise := dataBytes(held) <= preciseExtents
	return t.conf.Latch.Guard(func() error {
		for _, table := range held {
			sstable.Extents(table, precise, fn)
		}
		return nil
	})
}
