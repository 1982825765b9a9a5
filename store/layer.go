package store

import (
	"bytes"
	"container/heap"
	"encoding/binary"
	"iter"
	"slices"
	"strings"
	"sync"
	"unsafe"
)

const (
	// layerOverhead is what a row takes in a layer beside its bytes: the version,
	// its slot of the map, its place in a part.
	layerOverhead = 160
	// partOverhead is what a part takes beside its rows.
	partOverhead = 128
	// keptLayers bounds the layers that stay for Hold beside the newest.
	keptLayers = 4
	// maxPending is how many versions may wait for a reader before they are entered. Many
	// at once take half the time, since the map stays in the processor's cache; these
	// take about a millisecond.
	maxPending = 8192
)

// rowVersion is a row as one batch left it.
type rowVersion struct {
	write
	index uint64
	older *rowVersion
}

// at returns the version that an index sees, nil if it is not in this layer.
func (v *rowVersion) at(index uint64) *rowVersion {
	for v != nil && v.index > index {
		v = v.older
	}
	return v
}

// partBytes is how many first bytes the rows of one part of a layer share: as
// many as most scans name at least, so that a scan reads little besides its own.
const partBytes = 3

// part is those first bytes as a number, which orders parts as their rows. Those
// that a short row lacks count as zeros.
type part uint32

// partOf returns the part that a row is in, or the one that a prefix begins in.
func partOf[T string | []byte](row T) (p part) {
	for i := range partBytes {
		if p <<= 8; i < len(row) {
			p |= part(row[i])
		}
	}
	return p
}

// prefix returns the first bytes that p stands for.
func (p part) prefix() []byte { return binary.BigEndian.AppendUint32(nil, uint32(p))[4-partBytes:] }

// layer holds the rows of the batches that Badger does not have yet: a restart
// replays them, so only the next checkpoint needs them there, each row once.
type layer struct {
	base uint64 // what lies below stands for this index
	sunk bool   // Badger has it; under horizon.mu

	mu    sync.RWMutex
	rows  map[string]*rowVersion // the newest of each row, in place: a later one moves it
	parts map[part][]*rowVersion // the same, for scans
	bytes int64

	pending [][]rowVersion // the newest batches, which rows and parts lack
	waiting int            // versions in them
}

// newLayer begins a layer for about so many rows: a map that has to grow costs as
// much again.
func newLayer(base uint64, rows int) *layer {
	return &layer{base: base, rows: make(map[string]*rowVersion, rows), parts: map[part][]*rowVersion{}}
}

// keyOf is a row as the key of a map, without a copy: rows are kept and never
// change.
func keyOf(row []byte) string { return unsafe.String(unsafe.SliceData(row), len(row)) }

// add takes the writes of a batch, of which the last of a row counts; what they
// refer to is kept.
func (l *layer) add(index uint64, writes []write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	versions := make([]rowVersion, len(writes))
	for i, w := range writes {
		versions[i] = rowVersion{write: w, index: index}
		l.bytes += int64(len(w.row) + len(w.value) + layerOverhead)
	}
	l.pending = append(l.pending, versions)
	if l.waiting += len(versions); l.waiting >= maxPending {
		l.enterPending()
	}
}

// enterPending enters the newest batches into rows and parts. Under mu.
func (l *layer) enterPending() {
	for _, versions := range l.pending {
		for i := range versions {
			l.enter(&versions[i])
		}
	}
	l.pending, l.waiting = l.pending[:0], 0
}

// enter makes a version the newest of its row.
func (l *layer) enter(v *rowVersion) {
	if newest := l.rows[keyOf(v.row)]; newest != nil {
		*newest, *v = *v, *newest
		newest.older = v
		return
	}
	l.rows[keyOf(v.row)] = v
	of := partOf(v.row)
	list := l.parts[of]
	if list == nil {
		l.bytes += partOverhead
	}
	l.parts[of] = append(list, v)
}

// readLock is mu.RLock, once all that was added before is entered.
func (l *layer) readLock() {
	l.mu.RLock()
	if l.waiting == 0 {
		return
	}
	l.mu.RUnlock()
	l.mu.Lock()
	l.enterPending()
	l.mu.Unlock()
	l.mu.RLock()
}

// size returns the bytes that it holds; a part counts once its first row is entered.
func (l *layer) size() int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.bytes
}

// count returns the number of its rows, or more: each pending version counts as one.
func (l *layer) count() int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return len(l.rows) + l.waiting
}

// get returns what an index sees of a row; ok is false if the layer does not say.
func (l *layer) get(row []byte, index uint64) (w write, ok bool) {
	l.readLock()
	defer l.mu.RUnlock()
	if v := l.rows[string(row)].at(index); v != nil {
		return v.write, true
	}
	return write{}, false
}

// all walks what an index sees of all rows, in order. A part is sorted when its turn has come,
// so that its rows are still in the processor's cache when they are used.
func (l *layer) all(index uint64) iter.Seq[write] {
	return func(yield func(write) bool) {
		var list []write
		var order []ranked
		for _, p := range l.names("", "") {
			list = l.collect(list[:0], p, "", "", index)
			order = ascending(order, list)
			for _, r := range order {
				if !yield(list[r.at]) {
					return
				}
			}
		}
	}
}

// names returns the parts that may have rows of a prefix, from a row on,
// ascending.
func (l *layer) names(prefix, from string) (list []part) {
	l.readLock()
	defer l.mu.RUnlock()
	least := partOf(from)
	if len(prefix) >= partBytes {
		if p := partOf(prefix); l.parts[p] != nil && p >= least {
			list = []part{p}
		}
		return list
	}
	behind := 8 * (partBytes - len(prefix))
	for p := range l.parts {
		if p>>behind == partOf(prefix)>>behind && p >= least {
			list = append(list, p)
		}
	}
	slices.Sort(list)
	return list
}

// collect appends what an index sees of the rows of a part that have a prefix,
// from a row on, in no order.
func (l *layer) collect(list []write, p part, prefix, from string, index uint64) []write {
	l.readLock()
	defer l.mu.RUnlock()
	list = slices.Grow(list, len(l.parts[p])) // most scans want the whole part
	for _, newest := range l.parts[p] {
		if row := keyOf(newest.row); strings.HasPrefix(row, prefix) && row >= from {
			if v := newest.at(index); v != nil {
				list = append(list, v.write)
			}
		}
	}
	return list
}

// walk returns a cursor over what an index sees of the rows of a prefix, from a
// row on.
func (l *layer) walk(prefix, from string, index uint64) *cursor {
	c := &cursor{layer: l, prefix: prefix, from: from, index: index, parts: l.names(prefix, from)}
	c.fill()
	return c
}

// cursor walks writes in the order of their rows. It reads a part of its layer
// when it comes to it: most scans end in the first.
type cursor struct {
	rows  writes // of the part at hand
	parts []part // to come

	layer        *layer // nil: no parts
	prefix, from string
	index        uint64
}

// newCursor returns one over those writes, which it keeps.
func newCursor(rows []write) *cursor {
	c := &cursor{rows: rows}
	heap.Init(&c.rows)
	return c
}

// fill goes on to the next part that has rows, if none are left.
func (c *cursor) fill() {
	for len(c.rows) == 0 && len(c.parts) > 0 {
		c.rows = c.layer.collect(nil, c.parts[0], c.prefix, c.from, c.index)
		c.parts = c.parts[1:]
		heap.Init(&c.rows)
	}
}

// seek drops the rows below from.
func (c *cursor) seek(from string) {
	c.from = from
	c.rows = slices.DeleteFunc(c.rows, func(w write) bool { return string(w.row) < from })
	heap.Init(&c.rows)
	for len(c.parts) > 0 && c.parts[0] < partOf(from) {
		c.parts = c.parts[1:]
	}
	c.fill()
}

// first returns the next row, nil at the end.
func (c *cursor) first() []byte {
	if len(c.rows) == 0 {
		return nil
	}
	return c.rows[0].row
}

// take returns the next write.
func (c *cursor) take() write {
	w, last := c.rows[0], len(c.rows)-1
	c.rows[0] = c.rows[last]
	if c.rows = c.rows[:last]; last > 0 {
		heap.Fix(&c.rows, 0)
	}
	c.fill()
	return w
}

// writes are a heap by their rows, since most scans end after a few.
type writes []write

// Len, Less and Swap implement heap.Interface; Push and Pop, which would copy a
// write to the heap of the process, are not used.
func (l writes) Len() int           { return len(l) }
func (l writes) Less(i, j int) bool { return bytes.Compare(l[i].row, l[j].row) < 0 }
func (l writes) Swap(i, j int)      { l[i], l[j] = l[j], l[i] }
func (l writes) Push(any)           { panic("store: a cursor only shrinks") }
func (l writes) Pop() any           { panic("store: a cursor only shrinks") }

// next takes the first write of all, and drops those of the same row that stand
// later in the list, which are older. Nil at the end.
func next(cursors []*cursor) *write {
	var first *cursor
	for _, c := range cursors {
		if row := c.first(); row != nil && (first == nil || bytes.Compare(row, first.first()) < 0) {
			first = c
		}
	}
	if first == nil {
		return nil
	}
	w := first.take()
	for _, c := range cursors {
		if row := c.first(); row != nil && bytes.Equal(row, w.row) {
			c.take()
		}
	}
	return &w
}
