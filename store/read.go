package store

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/dgraph-io/badger/v4"
)

// reading is the rows at one index: what Badger has of them under the layers,
// and over those the writes of the batch that reads.
type reading struct {
	db     *database
	index  uint64
	layers []*layer // newest first
	txn    *badger.Txn
	own    []write
}

// rows returns the transaction that scans Badger. Most batches need none.
func (r *reading) rows() *badger.Txn {
	if r.txn == nil {
		r.txn = r.db.bdb.NewTransactionAt(r.index, false)
	}
	return r.txn
}

func (r *reading) end() {
	if r.txn != nil {
		r.txn.Discard()
	}
}

// get reads one row; its own writes are the caller's business.
func (r *reading) get(row []byte) (value []byte, ok bool, err error) {
	if len(row) == 0 || row[0] == ownRows {
		return nil, false, nil
	}
	if err := r.db.fault(); err != nil {
		return nil, false, err
	}
	for _, l := range r.layers {
		if w, ok := l.get(row, r.index); ok {
			return w.value, !w.delete, nil
		}
	}
	err = r.db.unpanic(func() (err error) {
		value, ok, err = r.db.lookup(row, r.index)
		return err
	})
	return value, ok, err
}

// visit is called for each row of a scan with its bytes on disk, more or less.
// With keysOnly the value means nothing. It returns whether it wants more, and
// where: nil = the next row, else the first one from there on, which is above.
type visit func(row, value []byte, size int64) (to []byte, more bool)

// scan walks rows, from inclusive.
func (r *reading) scan(prefix, from []byte, keysOnly bool, fn visit) error {
	start := prefix
	if bytes.Compare(from, prefix) > 0 {
		start = from
	}
	if len(start) == 0 || start[0] == ownRows {
		start = []byte{ownRows + 1}
	}
	var last, to []byte // what fn has seen, and what it said
	more := true
	return r.db.guard(func() error {
		switch { // a repeated read goes on behind what fn has seen
		case !more:
			return nil
		case to != nil:
			start = to
		case last != nil:
			start = append(last, 0)
		}
		return r.walk(prefix, start, keysOnly, func(row, value []byte, size int64) ([]byte, bool) {
			to, more = fn(row, value, size)
			last = row
			return to, more
		})
	})
}

// walk is one pass over Badger and the layers.
func (r *reading) walk(prefix, start []byte, keysOnly bool, fn visit) error {
	over := r.over(string(prefix), string(start))
	it := r.rows().NewIterator(badger.IteratorOptions{Prefix: prefix})
	defer it.Close()
	it.Seek(start)
	for w := next(over); ; {
		if err := r.db.fault(); err != nil {
			return err
		}
		order := 1 // of the row below against the one above
		switch below := it.ValidForPrefix(prefix); {
		case below && w != nil:
			order = bytes.Compare(it.Item().Key(), w.row)
		case below:
			order = -1
		case w == nil:
			return nil
		}
		var to []byte
		more := true
		if order < 0 {
			row, value, size, err := read(it.Item(), keysOnly)
			if err != nil {
				return err
			}
			to, more = call(fn, row, value, size)
		} else if !w.delete {
			to, more = call(fn, w.row[:len(w.row):len(w.row)], w.value, int64(len(w.row)+len(w.value)))
		}
		if !more {
			return nil
		}
		if to != nil {
			it.Seek(to)
			w = seek(over, w, to)
			continue
		}
		if order <= 0 {
			it.Next()
		}
		if order >= 0 {
			w = next(over)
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

// read copies an item of Badger.
func read(item *badger.Item, keysOnly bool) (row, value []byte, size int64, err error) {
	key, n := item.Key(), int(item.ValueSize())
	if keysOnly {
		n = 0
	}
	buf := append(make([]byte, 0, len(key)+n), key...)
	if !keysOnly {
		err = item.Value(func(v []byte) error {
			buf = append(buf, v...)
			return nil
		})
	}
	if err != nil {
		return nil, nil, 0, fmt.Errorf("store: scan: %w", err)
	}
	return buf[:len(key):len(key)], buf[len(key):], item.EstimatedSize(), nil
}

// call marks a panic of the caller's function as not Badger's.
func call(fn visit, row, value []byte, size int64) (to []byte, more bool) {
	normal := false
	defer func() {
		if !normal {
			if r := recover(); r != nil {
				panic(callerPanic{r})
			}
		}
	}()
	to, more = fn(row, value, size)
	normal = true
	return to, more
}
