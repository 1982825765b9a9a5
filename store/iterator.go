package store

import (
	"bytes"
	"container/heap"
	"errors"
	"fmt"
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
	blocks blocks         // of the table at hand
	number int            // of the block at hand, among those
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
	r.blocks = blocksOf(r.tables[0])
	r.number = r.blocks.find(key, 0, r.blocks.count)
	if r.block, err = r.blocks.read(r.number); err != nil {
		return err
	}
	r.at = r.block.search(key) - 1
	return r.next()
}

// next goes on to the next entry.
func (r *run) next() (err error) {
	r.at++
	if r.at == r.block.len() {
		r.at, r.number = 0, r.number+1
		if r.number >= r.blocks.count {
			if t := r.tables[0]; !bytes.Equal(r.entry.key, t.Biggest()) { // its index has changed since it was checked
				return fmt.Errorf("%w: %s ends before its last row", ErrDamaged, t.Filename())
			}
			if r.tables = r.tables[1:]; len(r.tables) == 0 {
				return nil
			}
			r.blocks, r.number = blocksOf(r.tables[0]), 0
		}
		if r.block, err = r.blocks.read(r.number); err != nil {
			return err
		}
	}
	if r.entry = r.block.entry(r.at, r.entry.key[:0]); r.entry.unknown {
		return badFile(r.tables[0].Filename(), errUnknownEntry)
	}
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
func (l *runs) Push(any)     { panic("store: runs only end") }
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
	it.err = it.runs[0].next()
	switch {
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
