package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"syscall"
	"time"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// tableWriter writes versions of rows, in the order of y.CompareKeys, to one new table
// after another.
type tableWriter struct {
	db     *database
	rest   func(worked time.Duration) // that of durable.WriteLarge
	b      *table.Builder             // nil between two tables
	size   int64                      // of what it holds, more or less
	last   []byte                     // key that was added last
	tables []*table.Table             // finished; their directory is not synced
}

// add takes the next version. stale: another merge of the same table may leave it out.
func (w *tableWriter) add(key []byte, v y.ValueStruct, stale bool) error {
	if w.size >= tableBytes && !y.SameKey(key, w.last) { // a row stays in one table
		if err := w.finish(); err != nil {
			return err
		}
	}
	if w.b == nil {
		w.b = w.db.newBuilder(tableBytes)
	}
	if stale {
		w.b.AddStaleKey(key, v, 0)
	} else {
		w.b.Add(key, v, 0)
	}
	w.size += int64(len(key) + len(v.Value) + rowOverhead)
	w.last = append(w.last[:0], key...)
	return nil
}

// finish ends the table at hand, if there is one.
func (w *tableWriter) finish() error {
	b, size := w.b, w.size
	if w.b, w.size = nil, 0; b == nil {
		return nil
	}
	if err := errors.Join(w.db.fault(), room(w.db.conf.Dir, size+mergeMargin/2)); err != nil {
		b.Close()
		return err
	}
	t, err := w.db.writeTable(b, w.rest)
	for _, passing := range []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM} {
		if errors.Is(err, passing) { // nothing has changed: the merge is made later
			return fmt.Errorf("%w: %w", ErrFull, err)
		}
	}
	if err == nil {
		w.tables = append(w.tables, t)
	}
	return err
}

// remove removes the tables, which nobody has seen.
func (w *tableWriter) remove() (err error) {
	if w.b != nil {
		w.b.Close()
	}
	for _, t := range w.tables {
		err = errors.Join(err, t.DecrRef())
	}
	w.b, w.size, w.tables = nil, 0, nil
	return err
}

// appendKey appends the key that Badger has for a version of a row.
func appendKey(b, row []byte, index uint64) []byte {
	return binary.BigEndian.AppendUint64(append(b, row...), math.MaxUint64-index)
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
		if w.last != nil && bytes.Compare(row, y.ParseKey(w.last)) <= 0 {
			return fmt.Errorf("row %q after %q", row, y.ParseKey(w.last))
		}
		key = appendKey(key[:0], row, m.Index)
		return w.add(key, y.ValueStruct{Value: value}, false)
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
