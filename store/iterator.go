package store

import (
	"bytes"
	"container/heap"
	"errors"
	"math"
	"slices"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// run walks the entries of tables that ascend without overlap: one of level 0, or some of
// another level.
type run struct {
	tables []*table.Table // the one at hand and those to come; none = at the end
	age    int            // of equal keys in several runs, that of the least age counts
	number int            // of the block at hand, in its table
	block  block
	at     int // in that block
	entry  entry
}

// seek goes on to the first entry that is not below a key.
func (r *run) seek(key []byte) (err error) {
	if r.entry.key != nil && y.CompareKeys(r.entry.key, key) >= 0 {
		return nil
	}
	if r.tables = tablesFrom(r.tables, key); len(r.tables) == 0 {
		return nil
	}
	r.number = blockFor(r.tables[0], key)
	if r.block, err = readBlock(r.tables[0], r.number); err != nil {
		return err
	}
	r.at = r.block.search(key) - 1
	return r.next()
}

// next goes on to the next entry.
func (r *run) next() (err error) {
	if r.at++; r.at == r.block.len() {
		if r.at, r.number = 0, r.number+1; r.number == blocksOf(r.tables[0]) {
			r.tables, r.number = r.tables[1:], 0
		}
		if len(r.tables) == 0 {
			return nil
		}
		if r.block, err = readBlock(r.tables[0], r.number); err != nil {
			return err
		}
	}
	r.entry = r.block.entry(r.at, r.entry.key[:0])
	return nil
}

// runs are a heap by the keys at hand.
type runs []*run

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (l runs) Len() int { return len(l) }
func (l runs) Less(i, j int) bool {
	order := y.CompareKeys(l[i].entry.key, l[j].entry.key)
	return order < 0 || order == 0 && l[i].age < l[j].age
}
func (l runs) Swap(i, j int) { l[i], l[j] = l[j], l[i] }
func (l *runs) Push(r any)   { *l = append(*l, r.(*run)) }
func (l *runs) Pop() any {
	last := (*l)[len(*l)-1]
	*l = (*l)[:len(*l)-1]
	return last
}

// iterator walks the entries of several runs in the order of their keys, of equal ones the
// newest first. Unlike Badger's iterators, which take a damaged block for the end of its
// table, it ends there and says so. Add the runs, the newest first, then seek.
type iterator struct {
	runs runs           // that have not ended
	held []*table.Table // kept mapped until close
	err  error
}

// add adds a run. The caller keeps merges from removing its tables meanwhile.
func (it *iterator) add(tables ...*table.Table) {
	for _, t := range tables {
		t.IncrRef()
	}
	it.held = append(it.held, tables...)
	it.runs = append(it.runs, &run{tables: slices.Clone(tables), age: len(it.runs)})
}

// seek goes on to the newest entry of the first row that is not below one.
func (it *iterator) seek(row []byte) {
	key := appendKey(nil, row, math.MaxUint64)
	for _, r := range it.runs {
		if it.err = r.seek(key); it.err != nil {
			it.runs = nil
			return
		}
	}
	it.runs = slices.DeleteFunc(it.runs, func(r *run) bool { return len(r.tables) == 0 })
	heap.Init(&it.runs)
}

// valid says whether there is an entry at hand; if not, err says whether that is the end.
func (it *iterator) valid() bool { return len(it.runs) > 0 }

// entry returns the entry at hand, which is valid until the iterator moves.
func (it *iterator) entry() entry { return it.runs[0].entry }

// next goes on to the next entry.
func (it *iterator) next() {
	switch it.err = it.runs[0].next(); {
	case it.err != nil:
		it.runs = nil
	case len(it.runs[0].tables) == 0:
		heap.Pop(&it.runs)
	default:
		heap.Fix(&it.runs, 0)
	}
}

// close lets go of the tables, and so removes those that were merged meanwhile.
func (it *iterator) close() (err error) {
	for _, t := range it.held {
		err = errors.Join(err, t.DecrRef())
	}
	return err
}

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
	add := func(run ...*table.Table) {
		run = tablesFrom(run, key)
		behind := slices.IndexFunc(run, func(t *table.Table) bool {
			first := y.ParseKey(t.Smallest())
			return bytes.Compare(first, prefix) > 0 && !bytes.HasPrefix(first, prefix)
		})
		if behind >= 0 {
			run = run[:behind]
		}
		rows.add(run...)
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
