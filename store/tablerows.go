package store

import (
	"bytes"
	"math"
	"slices"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// tableRows walks what an index sees in the tables of the rows that have a prefix.
type tableRows struct {
	iterator
	prefix []byte
	index  uint64
	last   []byte // the row that was taken last
}

// rowsAt opens the tables that may have rows of a prefix, from a row on. Seek comes next.
func (db *database) rowsAt(index uint64, prefix, from []byte) *tableRows {
	rows := &tableRows{prefix: prefix, index: index}
	key := appendKey(nil, from, math.MaxUint64)
	add := func(tables ...*table.Table) {
		tables = tablesFrom(tables, key)
		behind := slices.IndexFunc(tables, func(t *table.Table) bool {
			first := y.ParseKey(t.Smallest())
			return bytes.Compare(first, prefix) > 0 && !bytes.HasPrefix(first, prefix)
		})
		if behind >= 0 {
			tables = tables[:behind]
		}
		rows.add(tables...)
	}
	for n, l := range db.levels { // downwards, as merges move rows
		l.RLock()
		if n > 0 {
			add(l.tables...)
		} else {
			for _, t := range slices.Backward(l.tables) {
				add(t)
			}
		}
		l.RUnlock()
	}
	return rows
}

// first returns the next row, which may be a deletion, until it is taken; its row is nil at
// the end and after an error.
func (r *tableRows) first() write {
	for ; r.valid() && bytes.HasPrefix(r.entry().row(), r.prefix); r.next() {
		if e := r.entry(); e.version() <= r.index && !bytes.Equal(e.row(), r.last) {
			return write{row: e.row(), value: e.value, delete: e.delete}
		}
	}
	return write{}
}

// take passes the row that first returned, with its older versions.
func (r *tableRows) take() {
	r.last = append(r.last[:0], r.entry().row()...)
	r.next()
}
