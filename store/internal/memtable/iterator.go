package memtable

import (
	"bytes"
	"container/heap"
	"slices"
)

// Iterator yields the newest write of each row of several tables, in order.
type Iterator struct {
	cursors []*cursor // newest first
	current Write
}

// NewIterator iterates over the rows with a prefix, from a row on, as index sees
// them. The batch, which has each row once, overrides the tables, newest first.
func NewIterator(batch []Write, tables []*Table, index uint64, prefix, from []byte) *Iterator {
	b, own := bounds{string(prefix), string(from), index}, new(cursor)
	for _, w := range batch {
		if b.contain(w.Key()) {
			own.rows = append(own.rows, w)
		}
	}
	heap.Init(&own.rows)
	it := &Iterator{cursors: []*cursor{own}}
	for _, t := range tables {
		c := &cursor{table: t, bounds: b, partitions: t.partitionsIn(b)}
		c.fill()
		it.cursors = append(it.cursors, c)
	}
	it.Next()
	return it
}

// Current returns the current write, whose Row is nil at the end.
func (it *Iterator) Current() Write { return it.current }

// Next moves to the next row.
func (it *Iterator) Next() {
	it.current = Write{}
	for _, c := range it.cursors {
		if len(c.rows) > 0 && (it.current.Row == nil || c.rows[0].Key() < it.current.Key()) {
			it.current = c.rows[0]
		}
	}
	for _, c := range it.cursors {
		if len(c.rows) > 0 && c.rows[0].Key() == it.current.Key() {
			heap.Pop(&c.rows)
			c.fill()
		}
	}
}

// SeekGE moves forward to the first row that is not below row.
func (it *Iterator) SeekGE(row []byte) {
	if it.current.Row == nil || bytes.Compare(it.current.Row, row) >= 0 {
		return
	}
	for _, c := range it.cursors {
		c.seek(string(row))
	}
	it.Next()
}

// cursor reads one table a partition at a time, since most scans end in the first.
type cursor struct {
	bounds
	table      *Table
	rows       writeHeap   // the rest of the current partition
	partitions []Partition // still to come
}

func (c *cursor) fill() {
	for len(c.rows) == 0 && len(c.partitions) > 0 {
		c.rows = c.table.collect(c.rows, c.partitions[0], c.bounds)
		c.partitions = c.partitions[1:]
		heap.Init(&c.rows)
	}
}

func (c *cursor) seek(from string) {
	c.from = from
	c.rows = slices.DeleteFunc(c.rows, func(w Write) bool { return w.Key() < from })
	heap.Init(&c.rows)
	skip, _ := slices.BinarySearch(c.partitions, PartitionOf(from))
	c.partitions = c.partitions[skip:]
	c.fill()
}

// writeHeap orders writes lazily, since most scans end after a few. Pop returns
// nothing, which saves an allocation.
type writeHeap []Write

func (h writeHeap) Len() int           { return len(h) }
func (h writeHeap) Less(i, j int) bool { return bytes.Compare(h[i].Row, h[j].Row) < 0 }
func (h writeHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *writeHeap) Push(w any)        { *h = append(*h, w.(Write)) }
func (h *writeHeap) Pop() any          { *h = (*h)[:len(*h)-1]; return nil }
