package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/dgraph-io/badger/v4/table"
)

// tableWriter writes versions of rows, in the order of y.CompareKeys, to one new table
// after another.
type tableWriter struct {
	db     *database
	rest   func(worked time.Duration) // called after each step of a durable.Writer
	ends   boundaries
	b      *tableBuilder  // nil between two tables
	last   []byte         // row that was added last
	usual  int64          // bytes of the last table that was not small
	tables []*table.Table // finished; their directory is not synced
}

// add takes the next entry. stale: a merge into the lowest level may leave it out.
func (w *tableWriter) add(e entry, stale bool) error {
	if !bytes.Equal(e.row(), w.last) && w.ends.advance(w.last, e.row(), w.written()) { // a row stays in one table
		if err := w.finish(); err != nil {
			return err
		}
	}
	if w.b == nil {
		w.b = w.db.newTable(cmp.Or(w.usual, tableBytes/2), w.stepped)
	}
	w.last = append(w.last[:0], e.row()...)
	return passing(w.b.add(e, stale))
}

// written returns the bytes of the table at hand.
func (w *tableWriter) written() uint32 {
	if w.b == nil {
		return 0
	}
	return w.b.written
}

// stepped rests, and says whether another step may be written.
func (w *tableWriter) stepped(worked time.Duration) error {
	w.rest(worked)
	return errors.Join(w.db.fault(), room(w.db.conf.Dir, mergeMargin/2))
}

// finish ends the table at hand, if there is one.
func (w *tableWriter) finish() error {
	if w.b == nil {
		return nil
	}
	t, err := w.b.finish()
	w.b = nil
	if err != nil {
		return passing(err)
	}
	if w.tables = append(w.tables, t); t.Size() >= smallTable {
		w.usual = t.Size()
	}
	return nil
}

// passing marks a want of something that may come back as ErrFull: nothing has changed, and
// the tables are written later.
func passing(err error) error {
	switch errno, _ := errors.AsType[syscall.Errno](err); errno {
	case syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM:
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}

// remove removes the tables, which nobody has seen.
func (w *tableWriter) remove() (err error) {
	if w.b != nil {
		err = w.b.abort()
	}
	for _, t := range w.tables {
		err = errors.Join(err, t.DecrRef())
	}
	w.b, w.tables = nil, nil
	return err
}

// load makes a new database what rows puts, in ascending order, at m.Index. The rows go
// straight into the lowest level: by level 0 and merges each would be written several
// times. After an error the database is good for nothing.
func (db *database) load(m Meta, rows func(put func(row, value []byte) error) error) error {
	w := &tableWriter{db: db, rest: func(worked time.Duration) {
		time.Sleep(2 * worked) // nobody waits for the copy, and there may be one for each group
	}}
	var key []byte
	put := func(row, value []byte) error {
		if m.Index == 0 {
			return errors.New("rows at index 0")
		}
		if w.last != nil && bytes.Compare(row, w.last) <= 0 {
			return fmt.Errorf("row %q after %q", row, w.last)
		}
		key = appendKey(key[:0], row, m.Index)
		return w.add(entry{key: key, value: value}, false)
	}
	var err error
	if m.Index > 0 {
		err = put(metaKey, m.mark())
	}
	if err == nil {
		err = rows(put)
	}
	if err == nil {
		err = w.finish()
	}
	if err != nil {
		return errors.Join(err, w.remove())
	}
	levels := db.levels
	lowest := len(levels) - 1
	return (&merge{db: db, upper: levels[0], lower: levels[lowest], to: lowest}).install(w.tables)
}
