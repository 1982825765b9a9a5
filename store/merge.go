package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/dgraph-io/ristretto/v2/z"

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
	committed    time.Time      // when that was last seen to have changed
	lowest       bool           // no level below has rows in the range: deletions have nothing to hide
}

// plan chooses what to merge of a level: of level 0, where tables overlap, the oldest ones, and
// of another the eligible table below which least has to be written again for its size. That is
// RocksDB's kMinOverlappingRatio. Of the lowest, what is stale is written again.
func (db *database) plan(from int, eligible func(*table.Table) bool) *merge {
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
	} else {
		m.top = slices.DeleteFunc(m.top, func(t *table.Table) bool { return !eligible(t) })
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

func anyTable(*table.Table) bool   { return true }
func hasStale(t *table.Table) bool { return t.StaleDataSize() > 0 }

// sink hands each table that has nothing below it to the next level as it is (LevelDB's trivial
// move), before a merge from above writes it again. Small ones wait for more rows. After an
// error the database has failed.
func (db *database) sink() error {
	for to := 2; to < len(db.levels); to++ {
		m := &merge{db: db, upper: db.levels[to-1], lower: db.levels[to], to: to}
		below := m.lower.list()
		for _, t := range m.upper.list() {
			if t.Size() >= smallTable && len(overlapping(below, t)) == 0 {
				m.top = append(m.top, t)
			}
		}
		if len(m.top) == 0 {
			continue
		}
		if err := m.record(m.top); err != nil {
			return err
		}
		if err := m.publish(m.top); err != nil {
			return db.broken(err)
		}
	}
	return nil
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
	for _, l := range m.db.levels[m.to+1:] {
		if w.ends.below = l.list(); len(w.ends.below) > 0 {
			break
		}
	}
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
		if settled = e.version() <= discard; settled && m.lowest && e.delete {
			continue
		}
		if err := w.add(e, older || e.delete); err != nil {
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

// lull is how long after the last commit clients count as gone. It is longer than many steps of
// a merge: clients that wait for the disk commit nothing.
const lull = 50 * time.Millisecond

// rest lets clients have the disk for as long as the merge had it, unless nobody writes. The
// more tables come to level 0 meanwhile the less: they would keep clients waiting for longer.
func (m *merge) rest(worked time.Duration) {
	if n := commits.Load(); n != m.commits {
		m.commits, m.committed = n, time.Now()
	}
	if time.Since(m.committed) > lull {
		return
	}
	waiting := 0
	for _, t := range m.db.levels[0].list() {
		if !slices.Contains(m.top, t) {
			waiting++
		}
	}
	if stalled.Load() == 0 {
		time.Sleep(worked * time.Duration(max(0, levelZeroTables-waiting)) / levelZeroTables)
	}
}

// install puts new tables in the place of those that were merged, and removes these.
func (m *merge) install(tables []*table.Table) error {
	err := durable.Sync(m.db.dir)
	if err == nil {
		err = m.record(tables)
	}
	if err != nil { // the MANIFEST may name the new files: they stay
		for _, t := range tables {
			err = errors.Join(err, t.Close(-1))
		}
		return err
	}
	for _, t := range m.inputs() {
		t.IncrRef() // or Badger would remove them, all at once
	}
	err = m.publish(tables)
	for _, t := range slices.Concat(tables, m.inputs()) {
		err = errors.Join(err, m.release(t))
	}
	return err
}

// record notes in the MANIFEST that the lower level has tables instead of the inputs, which
// may be the same.
func (m *merge) record(tables []*table.Table) error {
	defer procs.Spread()()
	var changes []*pb.ManifestChange
	for _, t := range m.inputs() {
		changes = append(changes, &pb.ManifestChange{Op: pb.ManifestChange_DELETE, Id: t.ID()})
	}
	for _, t := range tables {
		changes = append(changes, &pb.ManifestChange{Op: pb.ManifestChange_CREATE, Id: t.ID(), Level: uint32(m.to)})
	}
	return m.db.record(func() error { return addChanges(manifestOf(m.db.bdb), changes, m.db.bdb.Opts()) })
}

// publish shows readers what record has noted. They go from level 0 down, so in this order none
// misses a row.
func (m *merge) publish(tables []*table.Table) error {
	if err := replaceTables(m.lower, m.bottom, tables); err != nil {
		return err
	}
	return deleteTables(m.upper, m.top)
}

// release gives up a reference to a table. With the last one the file goes, step by step;
// only a level hands out new ones.
func (m *merge) release(t *table.Table) error {
	if referencesTo(t) > 1 {
		return t.DecrRef()
	}
	if err := errors.Join(z.Munmap(t.Data), os.Remove(t.Filename())); err != nil {
		return errors.Join(err, t.Fd.Close())
	}
	return durable.Free(t.Fd, m.rest)
}
