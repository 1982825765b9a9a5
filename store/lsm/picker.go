package lsm

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/dgraph-io/badger/v4/y"

	"shardkv/store/sstable"
)

const (
	// maxBacklog is how many times its target size a level may reach before it
	// goes ahead of an urgent level 0, whose every compaction rewrites it.
	maxBacklog = 3
	// A bottom table is rewritten once 1/staleShare of it is stale.
	staleShare = 8
)

// dueLevels returns the levels that are too large, most urgent first; then those
// that a shrunken tree no longer needs; then the bottom, if stale entries can go.
// Level 0 is too large from trigger tables on.
func (t *Tree) dueLevels(trigger int) (due []int) {
	s := t.shape()
	if s.l0Tables >= trigger {
		due = append(due, 0)
	}
	for level := 1; level < s.bottom(); level++ {
		if s.score(level) >= 1 {
			due = append(due, level)
		}
	}
	slices.SortFunc(due, func(a, b int) int { return cmp.Compare(s.urgency(b), s.urgency(a)) })
	for level := 1; level < s.bottom()-1; level++ {
		if s.bytes[level] > 0 && !s.needed(level) {
			due = append(due, level)
		}
	}
	if stale, _ := t.staleTables(); len(stale) > 0 {
		due = append(due, t.bottom())
	}
	return due
}

// pick chooses the compaction of a level: the oldest tables of level 0, the
// stale ones of the bottom, and elsewhere the table that overlaps the fewest
// bytes for its size (RocksDB's kMinOverlappingRatio).
func (t *Tree) pick(from int) *compaction {
	upper, to := t.tables(from), from+1
	switch {
	case from == t.bottom():
		stale, _ := t.staleTables()
		if t.scheduler.diskFull.Load() { // a single table may still fit
			stale = stale[:min(1, len(stale))]
		}
		return &compaction{tree: t, from: from, to: from, lower: stale, bottommost: true}
	case from == 0:
		to = t.shape().base()
		for len(upper) > 1 && dataBytes(upper) > baseLevelBytes {
			upper = upper[:len(upper)-1]
		}
	case len(upper) > 1:
		below := t.tables(to)
		ratio := func(u *sstable.Table) float64 {
			return float64(dataBytes(overlapping(below, u))) / float64(sstable.DataBytes(u))
		}
		upper = []*sstable.Table{slices.MinFunc(upper, func(a, b *sstable.Table) int { return cmp.Compare(ratio(a), ratio(b)) })}
	}
	return t.newCompaction(from, to, upper...)
}

// pickStale chooses the first table of a middle level, from key on, that has
// stale entries, if any.
func (t *Tree) pickStale(from int, key []byte) *compaction {
	for _, u := range sstable.From(t.tables(from), key) {
		if hasStale(u) {
			return t.newCompaction(from, from+1, u)
		}
	}
	return t.newCompaction(from, from+1)
}

// newCompaction completes the inputs. The levels between from and to are empty.
func (t *Tree) newCompaction(from, to int, upper ...*sstable.Table) *compaction {
	c := &compaction{tree: t, from: from, to: to, upper: upper, lower: overlapping(t.tables(to), upper...), bottommost: true}
	for _, l := range t.levels[to+1:] {
		c.bottommost = c.bottommost && len(overlapping(l.Tables(), c.inputs()...)) == 0
	}
	return c
}

// staleTables returns adjacent bottom tables that are worth rewriting now, and
// whether any are or will be. A tombstone that reaches the bottom while a reader
// needs the row under it stays there, and no other compaction may ever come by.
func (t *Tree) staleTables() (now []*sstable.Table, pending bool) {
	bottom := t.tables(t.bottom())
	if !slices.ContainsFunc(bottom, hasStale) { // Discard would end the reads at older indexes for nothing.
		return nil, false
	}
	discard := t.conf.Discard()
	oldestRead := slices.Min(append(t.conf.Lasting(), discard))
	for _, u := range bottom {
		worth := int64(u.StaleDataSize()) > sstable.DataBytes(u)/staleShare
		pending = pending || worth
		_, held := t.heldByViews.Load(u.ID())
		shrinks := u.MaxVersion() <= oldestRead || !held && u.MaxVersion() <= discard
		if worth && shrinks && dataBytes(now) < baseLevelBytes {
			now = append(now, u)
		} else if len(now) > 0 {
			break
		}
	}
	return now, pending
}

func hasStale(t *sstable.Table) bool { return t.StaleDataSize() > 0 }

// overlapping returns the tables of a sorted level in the range that others span.
func overlapping(level []*sstable.Table, others ...*sstable.Table) []*sstable.Table {
	begin, end := len(level), 0
	for _, t := range others {
		begin = min(begin, sort.Search(len(level), func(i int) bool { return bytes.Compare(lastRow(level[i]), firstRow(t)) >= 0 }))
		end = max(end, sort.Search(len(level), func(i int) bool { return bytes.Compare(firstRow(level[i]), lastRow(t)) > 0 }))
	}
	return level[begin:max(begin, end)]
}

func firstRow(t *sstable.Table) []byte { return y.ParseKey(t.Smallest()) }
func lastRow(t *sstable.Table) []byte  { return y.ParseKey(t.Biggest()) }
