package memtable

import (
	"math"
	"sync"
)

// A cursor's first page is small, since most scans end after a few rows.
const minPage, maxPage = 4, 64

var pages = sync.Pool{New: func() any { return new([maxPage]Write) }}

// Iterator yields the newest write of each row of several tables, in order.
type Iterator struct {
	bounds  Bounds
	cursors []cursor // newest first
	current *Write   // begins the page of a cursor
	only    *cursor  // is set once all others have ended
}

// end is the current write of an iterator that has ended.
var end Write

// NewIterator iterates over the rows within b as index sees them. The batch,
// which may be nil, overrides the tables, newest first.
func NewIterator(batch *Sorted, tables []*Table, index uint64, b Bounds) *Iterator {
	it := &Iterator{bounds: b, cursors: make([]cursor, 0, len(tables)+1)}
	if batch != nil {
		it.cursors = append(it.cursors, cursor{rest: b, tree: batch})
	}
	first, last := PartitionOf(b.Lo), PartitionOf(b.Hi)
	if b.Hi == "" {
		last = math.MaxInt32
	}
	for _, t := range tables {
		it.cursors = append(it.cursors, cursor{rest: b, index: index, table: t, from: first, to: last + 1})
	}
	it.pick()
	return it
}

// Current returns the current write, which is valid until the iterator moves. Its Row is nil at the end.
func (it *Iterator) Current() *Write { return it.current }

// Next moves to the next row.
func (it *Iterator) Next() {
	if c := it.only; c != nil && len(c.page) > 1 {
		c.page = c.page[1:]
		it.current = &c.page[0]
		return
	}
	for i := range it.cursors {
		if c := &it.cursors[i]; len(c.page) > 0 && c.page[0].Key() == it.current.Key() {
			c.page = c.page[1:]
		}
	}
	it.pick()
}

// pick makes the first row of all cursors the current one.
func (it *Iterator) pick() {
	it.current = &end
	it.only = nil
	for i := range it.cursors {
		c := &it.cursors[i]
		if !c.fill() {
			continue
		}
		it.only = nil
		if it.current == &end {
			it.only = c
		}
		if it.bounds.Before(c.page[0].Row, it.current.Row) {
			it.current = &c.page[0]
		}
	}
}

// SeekGE moves an ascending iterator forward to the first row that is not below row.
func (it *Iterator) SeekGE(row []byte) {
	if !it.bounds.Before(it.current.Row, row) {
		return
	}
	for i := range it.cursors {
		it.cursors[i].seek(string(row))
	}
	it.pick()
}

// Close lets other scans use the iterator's memory. The rows that it has yielded stay valid.
func (it *Iterator) Close() {
	for i := range it.cursors {
		if c := &it.cursors[i]; c.buffer != nil {
			clear(c.buffer[:c.used])
			pages.Put(c.buffer)
		}
	}
	*it = Iterator{current: &end}
}

// cursor copies rows out a page at a time, so that no lock is held while they are used.
type cursor struct {
	rest     Bounds // of the rows after the page
	index    uint64
	table    *Table    // nil for a batch
	from, to Partition // the table's partitions still to come; to is excluded
	tree     *Sorted   // being read; nil between partitions
	page     []Write   // the unread end of buffer
	buffer   *[maxPage]Write
	used     int // of buffer, by the longest page
	pageSize int
}

// fill reads until the page has a row, and reports whether it has.
func (c *cursor) fill() bool {
	for len(c.page) == 0 && (c.tree != nil || c.nextPartition()) {
		c.readPage()
	}
	return len(c.page) > 0
}

func (c *cursor) nextPartition() bool {
	if c.from >= c.to {
		return false
	}
	id, p := c.table.firstPartition(c.from, c.to, c.rest.Reverse)
	switch {
	case p == nil:
		c.from = c.to
		return false
	case c.rest.Reverse:
		c.to = id
	default:
		c.from = id + 1
	}
	c.table.sort(p)
	c.tree = &p.sorted
	return true
}

func (c *cursor) readPage() {
	if c.table != nil {
		c.table.mu.RLock()
		defer c.table.mu.RUnlock()
	}
	if c.buffer == nil {
		c.buffer = pages.Get().(*[maxPage]Write)
	}
	c.pageSize = min(max(4*c.pageSize, minPage), maxPage)
	left, n := c.pageSize, 0
	c.tree.walk(c.rest, func(newest *rowVersion) bool {
		left--
		if left < 0 {
			c.resumeAt(newest.Key())
			return false
		}
		if v := newest.at(c.index); v != nil && v.index >= c.rest.Since {
			c.buffer[n] = v.Write
			n++
		}
		return true
	})
	c.page = c.buffer[:n]
	c.used = max(c.used, n)
	if left >= 0 {
		c.tree = nil
	}
}

// resumeAt makes the next page begin at a row.
func (c *cursor) resumeAt(row string) {
	if c.rest.Reverse {
		c.rest.Hi = row + "\x00"
	} else {
		c.rest.Lo = row
	}
}

func (c *cursor) seek(row string) {
	for len(c.page) > 0 && c.page[0].Key() < row {
		c.page = c.page[1:]
	}
	c.rest.Lo, c.from, c.pageSize = max(c.rest.Lo, row), max(c.from, PartitionOf(row)), 0
}
