package memtable

import (
	"sync"

	"github.com/google/btree"
)

const (
	// Gaps forgets everything once it takes maxGapBytes. Scans then find the useful gaps again.
	maxGapBytes = 1 << 20
	gapOverhead = 96
)

// Gaps caches ranges that have tombstones and no rows, so that scans can seek past them.
// It is safe for concurrent use, and its zero value is empty.
type Gaps struct {
	mu    sync.RWMutex
	byLo  any // see treeOf; the gaps do not overlap; nil until the first Add
	bytes int
}

// treeOf returns the B-tree. As a field of that type, every importer would compile its methods again.
func treeOf(gs *Gaps) *btree.BTreeG[gap] { return gs.byLo.(*btree.BTreeG[gap]) }

// gap has no row from lo up to but not including hi, at any index from since on.
type gap struct {
	lo, hi string
	since  uint64
}

func (g gap) size() int { return len(g.lo) + len(g.hi) + gapOverhead }

// Around returns the gap that contains a row at an index.
func (gs *Gaps) Around(row []byte, index uint64) (b Bounds, ok bool) {
	gs.mu.RLock()
	defer gs.mu.RUnlock()
	g, ok := gs.find(string(row))
	return Bounds{Lo: g.lo, Hi: g.hi}, ok && g.since <= index
}

// Split takes the rows that a batch puts out of the gaps. It must precede any read of that batch.
func (gs *Gaps) Split(writes []Write) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.bytes == 0 {
		return
	}
	for _, w := range writes {
		if !w.Delete {
			gs.split(w)
		}
	}
}

// Add records that b had no rows at an index, apart from those that active has received since.
// It gives up if that takes a look at more than limit writes. No batch may be added meanwhile.
func (gs *Gaps) Add(b Bounds, index uint64, active *Table, limit int) {
	later, ok := active.writtenAfter(index, b, limit)
	if !ok {
		return
	}
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.byLo == nil {
		gs.byLo = btree.NewG(treeDegree, func(a, b gap) bool { return a.lo < b.lo })
	}
	gs.cut(b.Lo, b.Hi)
	gs.insert(gap{b.Lo, b.Hi, index})
	for _, w := range later {
		gs.split(w)
	}
}

func (gs *Gaps) find(row string) (found gap, ok bool) {
	if gs.bytes == 0 {
		return gap{}, false
	}
	treeOf(gs).DescendLessOrEqual(gap{lo: row}, func(g gap) bool {
		found = g
		return false
	})
	return found, row < found.hi
}

func (gs *Gaps) split(w Write) {
	if _, ok := gs.find(w.Key()); ok {
		gs.cut(string(w.Row), w.Key()+"\x00")
	}
}

// cut takes a range out of all gaps.
func (gs *Gaps) cut(lo, hi string) {
	var overlapping []gap
	treeOf(gs).DescendLessOrEqual(gap{lo: hi}, func(g gap) bool {
		if g.lo < hi && lo < g.hi {
			overlapping = append(overlapping, g)
		}
		return g.lo > lo
	})
	for _, g := range overlapping {
		treeOf(gs).Delete(g)
		gs.bytes -= g.size()
	}
	for _, g := range overlapping {
		gs.insert(gap{g.lo, lo, g.since})
		gs.insert(gap{hi, g.hi, g.since})
	}
}

func (gs *Gaps) insert(g gap) {
	if g.lo >= g.hi {
		return
	}
	if gs.bytes+g.size() > maxGapBytes {
		treeOf(gs).Clear(false)
		gs.bytes = 0
	}
	treeOf(gs).ReplaceOrInsert(g)
	gs.bytes += g.size()
}

// writtenAfter returns some version of each row within b that a batch after index has written.
// It fails if the table lacks some of those batches, or they have more than limit writes.
func (t *Table) writtenAfter(index uint64, b Bounds, limit int) (writes []Write, ok bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for i := len(t.batches) - 1; i >= 0 && t.batches[i].index > index; i-- {
		limit -= len(t.batches[i].versions)
		if limit < 0 {
			return nil, false
		}
		for _, v := range t.batches[i].versions {
			if b.Contain(v.Row) {
				writes = append(writes, v.Write)
			}
		}
	}
	return writes, t.Base <= index
}
