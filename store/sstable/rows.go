package sstable

import (
	"bytes"
	"slices"
	"sort"

	"github.com/dgraph-io/badger/v4/y"

	"shardkv/store/memtable"
)

// Rows yields the newest version up to Index of each row within Bounds, tombstones
// included. It seeks past the other versions. Add the runs, then call First.
type Rows struct {
	Bounds memtable.Bounds // Lo is not empty
	Index  uint64
	Cache  *Cache

	merged   Iterator
	row, key []byte // buffers
	current  memtable.Write

	// Most rows follow one of the same run. While they come before limit, the other runs
	// and the bounds need no look.
	limit []byte // nil for none
	end   []byte // the bound at which the scan ends
	alone bool   // no other run has the current row
}

// AddRun is Iterator.AddRun for those of the tables that overlap the bounds.
func (it *Rows) AddRun(tables []*Table) {
	it.key = AppendKey(append(it.key[:0], it.Bounds.Lo...), nil, newest)
	tables = From(tables, it.key)
	end := sort.Search(len(tables), func(i int) bool {
		return it.Bounds.Hi != "" && string(y.ParseKey(tables[i].Smallest())) >= it.Bounds.Hi
	})
	tables = tables[:end]
	if it.Bounds.Since > 0 {
		tables = slices.DeleteFunc(slices.Clone(tables), func(t *Table) bool { return t.MaxVersion() < it.Bounds.Since })
	}
	it.merged.cache = it.Cache
	it.merged.noValues = it.Bounds.NoValues
	it.merged.AddRun(tables...)
}

// First moves to the first row in the direction of the scan.
func (it *Rows) First() {
	if !it.merged.Valid() {
		return
	}
	if !it.Bounds.Reverse {
		if it.Bounds.Hi != "" {
			it.end = []byte(it.Bounds.Hi)
		}
		it.SeekGE([]byte(it.Bounds.Lo))
		return
	}
	it.end = []byte(it.Bounds.Lo)
	it.merged.moveAll(func(r *run) error {
		r.reverse = true
		if it.Bounds.Hi == "" {
			return it.settle(r, r.seekLT(it.keyAfter(y.ParseKey(r.tables[len(r.tables)-1].Biggest()))))
		}
		return it.settle(r, r.seekLT(it.keyAt([]byte(it.Bounds.Hi), newest)))
	})
	it.arrive()
}

// SeekGE moves an ascending scan forward to the first row that is not below row.
func (it *Rows) SeekGE(row []byte) {
	it.merged.moveAll(func(r *run) error {
		if r.entry.Key != nil && bytes.Compare(r.entry.Row(), row) >= 0 {
			return nil
		}
		return it.settle(r, r.seekGE(it.keyAt(row, it.Index)))
	})
	it.arrive()
}

// Current returns the current write, which is valid until the scan moves. Its Row
// is nil at the end.
func (it *Rows) Current() (*memtable.Write, error) { return &it.current, it.merged.err }

// Next moves past the current row.
func (it *Rows) Next() {
	r := it.merged.runs[0]
	if !it.alone || !r.stepInBlock() {
		it.leaveInAllRuns()
		it.arrive()
		return
	}
	e := &r.entry
	if version := e.Version(); version <= it.Index && version >= it.Bounds.Since && !e.unknown &&
		it.Bounds.Before(e.Row(), it.limit) && (!r.reverse || r.startsRow()) {
		it.show(e)
		return
	}
	it.merged.moved(it.settle(r, r.check()))
	it.arrive()
}

func (it *Rows) leaveInAllRuns() {
	it.row = append(it.row[:0], it.current.Row...)
	for it.merged.Valid() && bytes.Equal(it.merged.runs[0].entry.Row(), it.row) {
		r := it.merged.runs[0]
		it.merged.moved(it.settle(r, it.leaveRow(r)))
	}
}

// arrive makes the row of the first run the current one, and finds the limit.
func (it *Rows) arrive() {
	runs := it.merged.runs
	if len(runs) == 0 {
		it.current = memtable.Write{}
		return
	}
	it.show(&runs[0].entry)
	it.limit = it.end
	for _, r := range runs[1:min(len(runs), 3)] { // the second of a heap is a child of the first
		if it.Bounds.Before(r.entry.Row(), it.limit) {
			it.limit = r.entry.Row()
		}
	}
	it.alone = len(runs) == 1 || it.Bounds.Before(it.current.Row, it.limit)
}

func (it *Rows) show(e *Entry) {
	it.current.Row = e.Row()
	it.current.Value = e.Value
	it.current.Delete = e.Delete
}

// Close releases the tables.
func (it *Rows) Close() error { return it.merged.Close() }

// leaveRow moves r past it.row. One step is enough for a row with a single version.
func (it *Rows) leaveRow(r *run) (err error) {
	if r.reverse {
		err = r.prev()
	} else {
		err = r.next()
	}
	switch {
	case err != nil || r.ended || !bytes.Equal(r.entry.Row(), it.row):
		return err
	case r.reverse:
		return r.seekLT(it.keyAt(it.row, newest))
	}
	return r.seekGE(it.keyAfter(it.row))
}

// settle follows a move of r that returned err. It goes on to the next version
// that Index sees, or ends r at the bounds. A reverse run enters each row at its
// oldest version.
func (it *Rows) settle(r *run, err error) error {
	for err == nil && !r.ended {
		switch row, visible := r.entry.Row(), r.entry.Version() <= it.Index; {
		case !it.Bounds.Contain(row):
			r.ended = true
		case r.entry.Version() < it.Bounds.Since:
			err = r.next()
		case visible && (!r.reverse || r.startsRow()):
			return nil
		case visible:
			return r.seekGE(it.keyAt(row, it.Index))
		case r.reverse:
			err = r.seekLT(it.keyAt(row, newest))
		default:
			err = it.skipNewer(r)
		}
	}
	return err
}

// skipNewer moves an ascending run past the versions of its row that are above Index.
func (it *Rows) skipNewer(r *run) error {
	key := it.keyAt(r.entry.Row(), it.Index)
	if err := r.next(); err != nil || r.ended || y.CompareKeys(r.entry.Key, key) >= 0 {
		return err
	}
	return r.seekGE(key)
}

func (it *Rows) keyAt(row []byte, index uint64) []byte {
	it.key = AppendKey(it.key[:0], row, index)
	return it.key
}

// keyAfter returns the least key above all versions of row.
func (it *Rows) keyAfter(row []byte) []byte {
	it.key = AppendKey(append(it.key[:0], row...), []byte{0}, newest)
	return it.key
}
