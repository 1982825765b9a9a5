package store

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// reading is the rows at one index: what Badger has of them under the layers,
// and over those the writes of the batch that reads.
type reading struct {
	db     *database
	index  uint64
	layers []*layer // newest first
	own    []write
}

// get reads one row; its own writes are the caller's business.
func (r *reading) get(row []byte) (value []byte, ok bool, err error) {
	if len(row) == 0 || row[0] == ownRows {
		return nil, false, nil
	}
	if err := r.db.fault(); err != nil {
		return nil, false, err
	}
	if w, ok := r.inLayers(row); ok {
		return w.value, !w.delete, nil
	}
	return r.inTables(row)
}

// inLayers returns the newest write of a row that no table has to be asked for.
func (r *reading) inLayers(row []byte) (w write, ok bool) {
	for _, l := range r.layers {
		if w, ok = l.get(row, r.index); ok {
			break
		}
	}
	return w, ok
}

// inTables reads a row below the layers.
func (r *reading) inTables(row []byte) (value []byte, ok bool, err error) {
	err = r.db.guard(func() (err error) {
		value, ok, err = r.db.lookup(row, r.index)
		return err
	})
	return value, ok, err
}

// visit is called for each row of a scan; row and value are valid during the call only. It
// returns whether it wants more, and where: nil = the next row, else the first one from
// there on, which is above.
type visit func(row, value []byte) (to []byte, more bool)

// scan walks rows, from inclusive.
func (r *reading) scan(prefix, from []byte, fn visit) error {
	start := prefix
	if bytes.Compare(from, prefix) > 0 {
		start = from
	}
	if len(start) == 0 || start[0] == ownRows {
		start = []byte{ownRows + 1}
	}
	return r.db.guard(func() error {
		over := r.over(string(prefix), string(start))
		below := r.db.rowsAt(r.index, prefix, start)
		defer func() {
			if err := below.close(); err != nil { // the rows were right all the same
				r.db.conf.Log.Warn("a merged table stays until the next start", "dir", r.db.dir, "reason", err)
			}
		}()
		below.seek(start)
		return r.walk(over, below, fn)
	})
}

// walk is one pass over the layers and the tables below them.
func (r *reading) walk(over []*cursor, below *tableRows, fn visit) error {
	for upper := next(over); ; {
		w := below.first()
		if err := cmp.Or(below.err, r.db.fault()); err != nil || w.row == nil && upper == nil {
			return err
		}
		order := 1 // of the row below against the one above
		if upper == nil {
			order = -1
		} else if w.row != nil {
			order = bytes.Compare(w.row, upper.row)
		}
		if order >= 0 {
			w = *upper
		}
		to, more := call(fn, w)
		if !more {
			return nil
		}
		if to != nil {
			upper = seek(over, upper, to)
			below.seek(to)
			continue
		}
		if order <= 0 {
			below.take()
		}
		if order >= 0 {
			upper = next(over)
		}
	}
}

// seek goes on to the first write from a row on; w is the one at hand.
func seek(cursors []*cursor, w *write, to []byte) *write {
	if w == nil || bytes.Compare(w.row, to) >= 0 {
		return w
	}
	for _, c := range cursors {
		c.seek(string(to))
	}
	return next(cursors)
}

// over returns what lies over Badger, the newest first.
func (r *reading) over(prefix, start string) []*cursor {
	var own []write
	for _, w := range r.own {
		if row := string(w.row); strings.HasPrefix(row, prefix) && row >= start {
			own = append(own, w)
		}
	}
	list := []*cursor{newCursor(own)}
	for _, l := range r.layers {
		list = append(list, l.walk(prefix, start, r.index))
	}
	return list
}

// call shows fn a row, unless that is deleted, and marks a panic of fn's own for guard.
func call(fn visit, w write) (to []byte, more bool) {
	if w.delete {
		return nil, true
	}
	defer func() {
		switch r := recover().(type) {
		case nil:
		case pageFault:
			panic(r)
		default:
			panic(callerPanic{r})
		}
	}()
	return fn(slices.Clip(w.row), w.value)
}
