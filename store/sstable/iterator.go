package sstable

import (
	"container/heap"
	"errors"
	"slices"

	"github.com/dgraph-io/badger/v4/y"
)

// Iterator merges sorted runs of tables in key order. Of equal keys, that of the
// run added first comes first. Add the runs to the zero value, then call SeekGE.
type Iterator struct {
	cache    *Cache
	noValues bool    // large values may be left out
	runs     runHeap // those that have not ended
	held     []*Table
	err      error
}

// AddRun adds tables that ascend without overlap, and keeps them mapped until
// Close. No compaction may release them during the call.
func (it *Iterator) AddRun(tables ...*Table) {
	if len(tables) == 0 {
		return
	}
	for _, t := range tables {
		t.IncrRef()
	}
	it.held = append(it.held, tables...)
	it.runs = append(it.runs, &run{
		tables: it.held[len(it.held)-len(tables):], age: len(it.runs), loader: loader{cache: it.cache}, noValues: it.noValues,
	})
}

// SeekGE moves forward to the newest entry of the first row not below row,
// which is not empty.
func (it *Iterator) SeekGE(row []byte) {
	key := FirstKey(row)
	it.moveAll(func(r *run) error {
		if r.entry.Key != nil && y.CompareKeys(r.entry.Key, key) >= 0 {
			return nil
		}
		return r.seekGE(key)
	})
}

func (it *Iterator) moveAll(move func(*run) error) {
	for _, r := range it.runs {
		if it.err = move(r); it.err != nil {
			it.runs = nil
			return
		}
		if r.ended {
			r.release()
		}
	}
	it.runs = slices.DeleteFunc(it.runs, func(r *run) bool { return r.ended })
	heap.Init(&it.runs)
}

// Valid reports whether there is a current entry. If not, check Err.
func (it *Iterator) Valid() bool { return len(it.runs) > 0 }

// Err returns why the iterator ended early.
func (it *Iterator) Err() error { return it.err }

// Entry returns the current entry, which is valid until the iterator moves.
func (it *Iterator) Entry() Entry { return it.runs[0].entry }

// Next moves to the next entry.
func (it *Iterator) Next() { it.moved(it.runs[0].next()) }

// moved restores the order after a move of the first run that returned err.
func (it *Iterator) moved(err error) {
	switch it.err = err; {
	case it.err != nil:
		it.runs = nil
	case it.runs[0].ended:
		it.runs[0].release()
		heap.Pop(&it.runs)
	case len(it.runs) > 1:
		heap.Fix(&it.runs, 0)
	}
}

// Close releases the tables, which deletes those that were compacted meanwhile.
func (it *Iterator) Close() (err error) {
	for _, r := range it.runs {
		r.release()
	}
	for _, t := range it.held {
		err = errors.Join(err, t.DecrRef())
	}
	return err
}
