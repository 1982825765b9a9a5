package memtable

import "math"

// A cursor's first page is small, since most scans end after a few rows.
const minPage, maxPage = 4, 256

// Iterator yields the newest write of each row of several tables, in order.
type Iterator struct {
	bounds  Bounds
	cursors []cursor // newest first
	current Write
}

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
	it.Next()
	return it
}

// Current returns the current write, whose Row is nil at the end.
func (it *Iterator) Current() Write { return it.current }

// Next moves to the next row.
func (it *Iterator) Next() {
	it.current = Write{}
	for i := range it.cursors {
		if c := &it.cursors[i]; c.fill() && it.bounds.Before(c.page[0].Row, it.current.Row) {
			it.current = c.page[0]
		}
	}
	for i := range it.cursors {
		if c := &it.cursors[i]; len(c.page) > 0 && c.page[0].Key() == it.current.Key() {
			c.page = c.page[1:]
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
	it.Next()
}

// cursor copies rows out a page at a time, so that no lock is held while they are used.
type cursor struct {
	rest     Bounds // of the rows after the page
	index    uint64
	table    *Table    // nil for a batch
	from, to Partition // the table's partitions still to come; to is excluded
	tree     *Sorted   // being read; nil between partitions
	page     []Write   // the unread end of buffer
	buffer   []Write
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
	if c.pageSize = min(max(4*c.pageSize, minPage), maxPage); cap(c.buffer) < c.pageSize {
		c.buffer = make([]Write, 0, c.pageSize)
	}
	c.page = c.buffer
	left := c.pageSize
	c.tree.walk(c.rest, func(newest *rowVersion) bool {
		if !c.rest.Reverse {
			c.rest.Lo = newest.Key()
		}
		if left--; left < 0 {
			return false
		}
		if c.rest.Reverse {
			c.rest.Hi = newest.Key()
		}
		if v := newest.at(c.index); v != nil && v.index >= c.rest.Since {
			c.page = append(c.page, v.Write)
		}
		return true
	})
	if left >= 0 {
		c.tree = nil
	}
}

func (c *cursor) seek(row string) {
	for len(c.page) > 0 && c.page[0].Key() < row {
		c.page = c.page[1:]
	}
	c.rest.Lo, c.from, c.pageSize = max(c.rest.Lo, row), max(c.from, PartitionOf(row)), 0
}
