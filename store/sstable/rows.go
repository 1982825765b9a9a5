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
	if !it.Bounds.Reverse {
		it.SeekGE([]byte(it.Bounds.Lo))
		return
	}
	it.merged.moveAll(func(r *run) error {
		r.reverse = true
		if it.Bounds.Hi == "" {
			return it.settle(r, r.seekLT(it.keyAfter(y.ParseKey(r.tables[len(r.tables)-1].Biggest()))))
		}
		return it.settle(r, r.seekLT(it.keyAt([]byte(it.Bounds.Hi), newest)))
	})
}

// SeekGE moves an ascending scan forward to the first row that is not below row.
func (it *Rows) SeekGE(row []byte) {
	it.merged.moveAll(func(r *run) error {
		if r.entry.Key != nil && bytes.Compare(r.entry.Row(), row) >= 0 {
			return nil
		}
		return it.settle(r, r.seekGE(it.keyAt(row, it.Index)))
	})
}

// Current returns the current write, which is valid until the scan moves. Its Row
// is nil at the end.
func (it *Rows) Current() (memtable.Write, error) {
	if !it.merged.Valid() {
		return memtable.Write{}, it.merged.Err()
	}
	e := it.merged.Entry()
	return memtable.Write{Row: e.Row(), Value: e.Value, Delete: e.Delete}, nil
}

// Next moves past the current row.
func (it *Rows) Next() {
	it.row = append(it.row[:0], it.merged.Entry().Row()...)
	for it.merged.Valid() && bytes.Equal(it.merged.Entry().Row(), it.row) {
		r := it.merged.runs[0]
		it.merged.moved(it.settle(r, it.leaveRow(r)))
	}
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
