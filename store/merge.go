package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/dgraph-io/ristretto/v2/z"

	"shardkv/internal/durable"
)

// merge replaces tables of one level, and those of a lower level in their range, by new
// ones in the lower level; of the lowest, tables by themselves. DESIGN.md says why Badger's
// own merges are not used.
type merge struct {
	db           *database
	upper, lower *level
	to           int            // the number of the lower level
	top, bottom  []*table.Table // of the upper and of the lower one
	lowest       bool           // no level below has rows in the range: deletions have nothing to hide
	routine      bool           // it is not made for the space that it frees: it takes its time, and its inputs become spares
}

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

func (m *merge) inputs() []*table.Table { return slices.Concat(m.top, m.bottom) }

// below returns the tables of the first level beneath the lower one that has any.
func (m *merge) below() []*table.Table {
	for _, l := range m.db.levels[m.to+1:] {
		if tables := l.list(); len(tables) > 0 {
			return tables
		}
	}
	return nil
}

// run merges. After ErrFull nothing has changed; after any other error the database has
// failed.
func (m *merge) run() error {
	w := &tableWriter{db: m.db, rest: m.rest(), ends: boundaries{below: m.below(), inputs: m.inputs()}}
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

// rest returns what is called after each step.
func (m *merge) rest() func(worked time.Duration) {
	if m.routine {
		return m.db.restOfMerge(mergeRest, m.top)
	}
	return m.db.restOfMerge(awaitedRest, m.top)
}

// write writes what is left of the rows.
func (m *merge) write(w *tableWriter) (err error) {
	discard := m.db.advanceDiscard()
	it, left := m.open()
	defer func() { err = errors.Join(err, it.close()) }()
	var last []byte                                       // key at hand: a row and a version
	settled := false                                      // nobody sees what comes of that row
	deleted, freed := false, int64(0)                     // a deletion has settled it; bytes of such rows
	for it.seek([]byte{ownRows}); it.valid(); it.next() { // from the least of all rows
		left--
		e := it.entry()
		older := y.SameKey(e.key, last)
		if settled = settled && older; settled || bytes.Equal(e.key, last) { // of equal ones the first counts
			if deleted {
				deleted, freed = false, freed+write{row: e.row(), value: e.value}.size()
			}
			continue
		}
		last = append(last[:0], e.key...)
		settled = e.version() <= discard
		if deleted = settled && e.delete; deleted && m.lowest {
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
	m.db.takeErased(freed)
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
	for _, t := range tables { // the level has references of its own
		err = errors.Join(err, t.DecrRef())
	}
	rest := m.rest()
	for _, t := range m.inputs() {
		err = errors.Join(err, m.release(t, rest))
	}
	return err
}

// record notes in the MANIFEST that the lower level has tables instead of the inputs, which
// may be the same.
func (m *merge) record(tables []*table.Table) error {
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
	err := replaceTables(m.lower, m.bottom, tables)
	if err == nil {
		err = deleteTables(m.upper, m.top)
	}
	return errors.Join(err, m.db.updateCatalog())
}

// release gives up a reference to a table. With the last one the file becomes a spare, or goes,
// step by step; only a level hands out new ones.
func (m *merge) release(t *table.Table, rest func(worked time.Duration)) error {
	if referencesTo(t) > 1 {
		return t.DecrRef()
	}
	err := errors.Join(z.Munmap(t.Data), t.Fd.Close())
	life := spareLife
	if m.upper == m.db.levels[0] && slices.Contains(m.top, t) {
		life = spillLife
	}
	if m.routine && m.db.spares.keep(t.Filename(), t.Size(), life) {
		return err
	}
	return errors.Join(err, durable.Remove(t.Filename(), rest))
}
