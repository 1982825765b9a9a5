package store

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// plan chooses what to merge of a level: of level 0, where tables overlap, the oldest ones, and
// of another the table below which least has to be written again for its size. That is
// RocksDB's kMinOverlappingRatio. Of the lowest, what is stale is written again.
func (db *database) plan(from int) *merge {
	levels := db.levels
	top, to := levels[from].list(), from+1
	switch {
	case from == len(levels)-1:
		stale, _ := db.stale()
		if db.compaction.full.Load() { // one may fit
			stale = stale[:min(1, len(stale))]
		}
		return &merge{db: db, upper: levels[from], lower: levels[from], to: from, bottom: stale, lowest: true}
	case from == 0:
		for info := db.bdb.Levels(); !info[to].IsBaseLevel; {
			to++
		}
		for len(top) > 1 && sizeOf(top) > baseLevelBytes {
			top = top[:len(top)-1]
		}
	case len(top) > 1:
		below := levels[to].list()
		ratio := func(t *table.Table) float64 {
			return float64(sizeOf(overlapping(below, t))) / float64(t.Size())
		}
		top = []*table.Table{slices.MinFunc(top, func(a, b *table.Table) int { return cmp.Compare(ratio(a), ratio(b)) })}
	}
	return db.newMerge(from, to, top...)
}

// planStale chooses, of a level between 0 and the lowest, the first table from a key on that has
// deletions or older versions, if any. It reads mapped indexes: the caller keeps merges out.
func (db *database) planStale(from int, key []byte) *merge {
	for _, t := range tablesFrom(db.levels[from].list(), key) {
		if t.StaleDataSize() > 0 {
			return db.newMerge(from, from+1, t)
		}
	}
	return db.newMerge(from, from+1)
}

// newMerge returns that of some tables of one level into a lower one; those between are empty.
func (db *database) newMerge(from, to int, top ...*table.Table) *merge {
	m := &merge{db: db, upper: db.levels[from], lower: db.levels[to], to: to, top: top, lowest: true}
	m.bottom = overlapping(m.lower.list(), top...)
	for _, l := range db.levels[to+1:] {
		m.lowest = m.lowest && len(overlapping(l.list(), m.inputs()...)) == 0
	}
	return m
}

// staleShare is the part of a table, 1/staleShare, from which on it is worth to write it
// again without what is stale.
const staleShare = 8

// stale returns neighbouring tables of the lowest level to write again. Where a view, or
// the next checkpoint, needed what a merge would have left out, a deletion got there
// together with what it hides, and no other merge may ever touch them. more says that
// there are such tables, though it may be too early for all of them.
func (db *database) stale() (list []*table.Table, more bool) {
	levels, info := db.levels, db.bdb.Levels()
	if info[len(info)-1].StaleDatSize == 0 {
		return nil, false
	}
	discard := db.advanceDiscard()
	for _, t := range levels[len(levels)-1].list() {
		worth := int64(t.StaleDataSize()) > t.Size()/staleShare
		more = more || worth
		if worth = worth && t.MaxVersion() <= discard; worth && sizeOf(list) < baseLevelBytes {
			list = append(list, t)
		} else if len(list) > 0 {
			break
		}
	}
	return list, more
}

// overlapping returns the tables of a level below 0 that may have rows between the first
// and the last of some others.
func overlapping(level []*table.Table, others ...*table.Table) []*table.Table {
	if len(others) == 0 {
		return nil
	}
	first, last := others[0].Smallest(), others[0].Biggest()
	for _, t := range others {
		if y.CompareKeys(t.Smallest(), first) < 0 {
			first = t.Smallest()
		}
		if y.CompareKeys(t.Biggest(), last) > 0 {
			last = t.Biggest()
		}
	}
	begin := sort.Search(len(level), func(i int) bool { return bytes.Compare(y.ParseKey(level[i].Biggest()), y.ParseKey(first)) >= 0 })
	end := sort.Search(len(level), func(i int) bool { return bytes.Compare(y.ParseKey(level[i].Smallest()), y.ParseKey(last)) > 0 })
	return level[begin:max(begin, end)]
}

func sizeOf(tables []*table.Table) (bytes int64) {
	for _, t := range tables {
		bytes += t.Size()
	}
	return bytes
}
