package sstable

import (
	"bytes"
	"container/heap"
	"errors"
	"slices"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// Iterator merges sorted runs of tables in key order. Of equal keys, that of the
// run added first comes first. Add the runs to the zero value, then call SeekGE.
type Iterator struct {
	runs runHeap // those that have not ended
	held []*table.Table
	err  error
}

// AddRun adds tables that ascend without overlap, and keeps them mapped until
// Close. No compaction may release them during the call.
func (it *Iterator) AddRun(tables ...*table.Table) {
	for _, t := range tables {
		t.IncrRef()
	}
	it.held = append(it.held, tables...)
	it.runs = append(it.runs, &run{tables: slices.Clone(tables), age: len(it.runs)})
}

// SeekGE moves forward to the newest entry of the first row not below row,
// which is not empty.
func (it *Iterator) SeekGE(row []byte) {
	key := FirstKey(row)
	for _, r := range it.runs {
		if it.err = r.seek(key); it.err != nil {
			it.runs = nil
			return
		}
	}
	it.runs = slices.DeleteFunc(it.runs, func(r *run) bool { return len(r.tables) == 0 })
	heap.Init(&it.runs)
}

// Valid reports whether there is a current entry. If not, check Err.
func (it *Iterator) Valid() bool { return len(it.runs) > 0 }

// Err returns why the iterator ended early.
func (it *Iterator) Err() error { return it.err }

// Entry returns the current entry, which is valid until the iterator moves.
func (it *Iterator) Entry() Entry { return it.runs[0].entry }

// Next moves to the next entry.
func (it *Iterator) Next() {
	switch it.err = it.runs[0].next(); {
	case it.err != nil:
		it.runs = nil
	case len(it.runs[0].tables) == 0:
		heap.Pop(&it.runs)
	default:
		heap.Fix(&it.runs, 0)
	}
}

// Close releases the tables, which deletes those that were compacted meanwhile.
func (it *Iterator) Close() (err error) {
	for _, t := range it.held {
		err = errors.Join(err, t.DecrRef())
	}
	return err
}

// run is a position in one sorted run.
type run struct {
	tables   []*table.Table // the current one and the rest; empty at the end
	age      int
	reader   reader
	block    block
	blockNum int
	entry    Entry
	entryNum int
}

func (r *run) seek(key []byte) (err error) {
	if r.entry.Key != nil && y.CompareKeys(r.entry.Key, key) >= 0 {
		return nil
	}
	if r.tables = From(r.tables, key); len(r.tables) == 0 {
		return nil
	}
	r.reader = newReader(r.tables[0])
	r.blockNum = r.reader.find(key, 0, r.reader.count)
	if r.block, err = r.reader.block(r.blockNum); err != nil {
		return err
	}
	r.entryNum = r.block.search(key) - 1
	return r.next()
}

func (r *run) next() (err error) {
	if r.entryNum++; r.entryNum == r.block.len() {
		r.entryNum, r.blockNum = 0, r.blockNum+1
		if r.blockNum >= r.reader.count {
			if !bytes.Equal(r.entry.Key, r.tables[0].Biggest()) { // the index has changed since it was checked
				return r.reader.bad(errors.New("ends before its last row"))
			}
			if r.tables = r.tables[1:]; len(r.tables) == 0 {
				return nil
			}
			r.reader, r.blockNum = newReader(r.tables[0]), 0
		}
		if r.block, err = r.reader.block(r.blockNum); err != nil {
			return err
		}
	}
	if r.entry = r.block.entry(r.entryNum, r.entry.Key[:0]); r.entry.unknown {
		return r.reader.bad(errUnknownEntry)
	}
	return nil
}

// runHeap orders runs by their current keys.
type runHeap []*run

func (h runHeap) Len() int      { return len(h) }
func (h runHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *runHeap) Push(r any)   { *h = append(*h, r.(*run)) }
func (h *runHeap) Pop() any     { *h = (*h)[:len(*h)-1]; return nil }
func (h runHeap) Less(i, j int) bool {
	order := y.CompareKeys(h[i].entry.Key, h[j].entry.Key)
	return order < 0 || order == 0 && h[i].age < h[j].age
}
