package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"shardkv/internal/durable"
	"shardkv/internal/procs"
)

// merge replaces tables of one level, and those of a lower level in their range, by new
// ones in the lower level; of the lowest, tables by themselves. DESIGN.md says why Badger's
// own merges are not used.
type merge struct {
	db           *database
	upper, lower *level
	to           int            // the number of the lower level
	top, bottom  []*table.Table // of the upper and of the lower one
	commits      uint64         // what the counter of that name said at the last rest
	lowest       bool           // no level below has rows in the range: deletions have nothing to hide
}

// plan chooses what to merge of a level: of level 0, where tables overlap, the oldest ones, and
// of another the table below which least has to be written again for its size. That is
// RocksDB's kMinOverlappingRatio. Of the lowest, what is stale is written again.
func (db *database) plan(from int) *merge {
	levels := db.levels
	if from == len(levels)-1 {
		stale, _ := db.stale()
		if db.compaction.full.Load() { // one may fit
			stale = stale[:min(1, len(stale))]
		}
		return &merge{db: db, upper: levels[from], lower: levels[from], to: from, bottom: stale, lowest: true}
	}
	m := &merge{db: db, upper: levels[from], to: from + 1, lowest: true}
	m.top = m.upper.list()
	if from == 0 {
		for info := db.bdb.Levels(); !info[m.to].IsBaseLevel; {
			m.to++
		}
		for len(m.top) > 1 && sizeOf(m.top) > baseLevelBytes {
			m.top = m.top[:len(m.top)-1]
		}
	}
	m.lower = levels[m.to]
	below := m.lower.list()
	if from > 0 && len(m.top) > 1 {
		ratio := func(t *table.Table) float64 {
			return float64(sizeOf(overlapping(below, t))) / float64(t.Size())
		}
		m.top = []*table.Table{slices.MinFunc(m.top, func(a, b *table.Table) int { return cmp.Compare(ratio(a), ratio(b)) })}
	}
	m.bottom = overlapping(below, m.top...)
	for _, l := range levels[m.to+1:] {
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

func (m *merge) inputs() []*table.Table { return slices.Concat(m.top, m.bottom) }

// run merges. After ErrFull nothing has changed; after any other error the database has
// failed.
func (m *merge) run() error {
	defer procs.Spread()()
	w := &tableWriter{db: m.db, rest: m.rest}
	if err := m.db.guard(func() error { return m.write(w) }); err != nil {
		if err = errors.Join(err, w.remove()); errors.Is(err, ErrFull) {
			return err
		}
		return m.db.broken(err)
	}
	if err := m.install(w.tables); err != nil {
		return m.db.broken(err)
	}
	return nil
}

// write writes what is left of the rows.
func (m *merge) write(w *tableWriter) (err error) {
	discard := m.db.advanceDiscard()
	it, left := m.open()
	defer func() { err = errors.Join(err, it.close()) }()
	var last []byte                                       // key at hand: a row and a version
	settled := false                                      // nobody sees what comes of that row
	for it.seek([]byte{ownRows}); it.valid(); it.next() { // from the least of all rows
		left--
		e := it.entry()
		older := y.SameKey(e.key, last)
		if settled = settled && older; settled || bytes.Equal(e.key, last) { // of equal ones the first counts
			continue
		}
		last = append(last[:0], e.key...)
		void := m.lowest && e.delete
		if settled = e.version() <= discard; settled && void {
			continue
		}
		if err := w.add(e, older || void); err != nil {
			return err
		}
	}
	if it.err != nil {
		return it.err
	}
	if left != 0 { // an index has changed since it was checked
		return fmt.Errorf("%w: %s: a merge misses %d entries", ErrDamaged, m.db.dir, left)
	}
	return w.finish()
}

// open returns the entries to merge, and their number.
func (m *merge) open() (it *iterator, entries int) {
	it = new(iterator)
	for _, t := range slices.Backward(m.top) {
		it.add(t)
	}
	it.add(m.bottom...)
	for _, t := range m.inputs() {
		entries += int(t.KeyCount())
	}
	return it, entries
}

// commits counts those of all stores of this process.
var commits atomic.Uint64

// rest lets clients have the disk for as long as the merge had it, unless nobody has
// written since the last rest. The more tables come to level 0 meanwhile the less: they
// would keep clients waiting for longer.
func (m *merge) rest(worked time.Duration) {
	before := m.commits
	if m.commits = commits.Load(); m.commits == before {
		return
	}
	first := m.db.levels[0]
	waiting := len(first.list())
	if m.upper == first {
		waiting -= len(m.top)
	}
	if stalled.Load() == 0 {
		time.Sleep(worked * time.Duration(max(0, levelZeroTables-waiting)) / levelZeroTables)
	}
}

// install puts tables in the place of those that were merged.
func (m *merge) install(tables []*table.Table) error {
	var changes []*pb.ManifestChange
	for _, t := range tables {
		changes = append(changes, &pb.ManifestChange{Op: pb.ManifestChange_CREATE, Id: t.ID(), Level: uint32(m.to)})
	}
	for _, t := range m.inputs() {
		changes = append(changes, &pb.ManifestChange{Op: pb.ManifestChange_DELETE, Id: t.ID()})
	}
	err := durable.Sync(m.db.dir)
	if err == nil {
		err = m.db.record(func() error { return addChanges(manifestOf(m.db.bdb), changes, m.db.bdb.Opts()) })
	}
	if err != nil { // the MANIFEST may name the new files: they stay
		for _, t := range tables {
			err = errors.Join(err, t.Close(-1))
		}
		return err
	}
	// In this order no reader, who goes from level 0 down, misses a row.
	if err := replaceTables(m.lower, m.bottom, tables); err != nil {
		return err
	}
	if err := deleteTables(m.upper, m.top); err != nil {
		return err
	}
	for _, t := range tables { // the level has references of its own
		if err := t.DecrRef(); err != nil {
			return err
		}
	}
	return nil
}
