package lsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/dgraph-io/badger/v4/y"

	"shardkv/store/sstable"
)

// numLevels is Badger's default, so Badger opens the tree without options.
const numLevels = 7

// level is a sorted list of tables. It holds one reference to each.
type level struct {
	order func(a, b *sstable.Table) int

	mu     sync.RWMutex
	tables []*sstable.Table
}

// newLevels returns the empty levels of a tree, level 0 first.
func newLevels() []*level {
	levels := []*level{{order: byID}}
	for len(levels) < numLevels {
		levels = append(levels, &level{order: byFirstKey})
	}
	return levels
}

// byID puts the oldest table of level 0 first, since flushes run one at a time.
func byID(a, b *sstable.Table) int { return cmp.Compare(a.ID(), b.ID()) }

func byFirstKey(a, b *sstable.Table) int { return y.CompareKeys(a.Smallest(), b.Smallest()) }

// Tables lists the tables: oldest first in level 0, in key order elsewhere.
// It takes no references, so a compaction may unmap them.
func (l *level) Tables() []*sstable.Table {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return slices.Clone(l.tables)
}

// WithTables calls fn with that list while no table can leave the level.
// fn must not keep the slice.
func (l *level) WithTables(fn func([]*sstable.Table)) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	fn(l.tables)
}

// Replace swaps tables, and the level's references to them, in one step for readers.
func (l *level) Replace(removed, added []*sstable.Table) (err error) {
	for _, t := range added {
		t.IncrRef()
	}
	l.mu.Lock()
	l.tables = slices.DeleteFunc(l.tables, func(t *sstable.Table) bool { return slices.Contains(removed, t) })
	l.tables = append(l.tables, added...)
	slices.SortFunc(l.tables, l.order)
	l.mu.Unlock()
	for _, t := range removed { // Readers need not wait while a file is deleted.
		err = errors.Join(err, t.DecrRef())
	}
	return err
}

// checkDisjoint returns an error unless the keys of the tables ascend. Below level 0
// a lookup reads only one table of a level, so it would miss rows otherwise.
func checkDisjoint(tables []*sstable.Table) error {
	for i, t := range tables {
		if y.CompareKeys(t.Smallest(), t.Biggest()) > 0 {
			return fmt.Errorf("table %d ends before it begins", t.ID())
		}
		if i > 0 && y.CompareKeys(tables[i-1].Biggest(), t.Smallest()) >= 0 {
			return fmt.Errorf("tables %d and %d overlap", tables[i-1].ID(), t.ID())
		}
	}
	return nil
}
