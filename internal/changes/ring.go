package changes

import (
	"encoding/binary"
	"slices"

	"shardkv/internal/wire"
)

const (
	// RingBytes is what a replica keeps at most: about 100,000 records of short keys.
	RingBytes = 4 << 20
	// segments is in how many pieces a ring grows and is trimmed.
	segments = 128
)

// Ring holds the records of a replica's newest entries. One goroutine uses it.
type Ring struct {
	window  Window
	limit   int
	size    int    // of the closed segments
	pending []byte // records of the entry at hand

	incomplete bool // the entry at hand lacks records
}

// Window is what a Ring held at one time. It never changes and may be shared, since
// the ring only appends to the memory that both refer to.
type Window struct {
	floor  uint64 // it has the records of all entries above this index
	closed []segment
	open   segment
}

// segment holds whole entries: for each its index, then its records as one string.
type segment struct {
	last uint64 // index
	data []byte
}

// NewRing returns a ring of about limit bytes for the entries after an index.
func NewRing(index uint64, limit int) *Ring { return &Ring{window: Window{floor: index}, limit: limit} }

// SetLimit changes the size of the ring. It shrinks when it opens its next segment.
func (r *Ring) SetLimit(limit int) { r.limit = limit }

// Add appends a record to the entry at hand.
func (r *Ring) Add(rec Record) {
	if rec.Kind == Incomplete {
		r.incomplete = true
		return
	}
	r.pending = rec.append(r.pending)
}

// EndEntry files the records that were added under the index of their entry.
func (r *Ring) EndEntry(index uint64) {
	if len(r.pending) == 0 && !r.incomplete {
		return
	}
	open := &r.window.open
	if need := len(r.pending) + 2*binary.MaxVarintLen64; need > r.limit || r.incomplete {
		r.window, r.size = Window{floor: index}, 0
		r.incomplete = false
	} else {
		if need > cap(open.data)-len(open.data) {
			r.rotate(max(need, r.limit/segments))
		}
		open.last, open.data = index, wire.AppendBytes(binary.AppendUvarint(open.data, index), r.pending)
	}
	if r.pending = r.pending[:0]; cap(r.pending) > r.limit/16 {
		r.pending = nil
	}
}

// rotate opens a segment, and drops the oldest to make room for it.
func (r *Ring) rotate(size int) {
	w := &r.window
	closed := append(slices.Clip(w.closed), w.open) // a copy, since windows share the list
	r.size += cap(w.open.data)
	for r.size+size > r.limit {
		w.floor, r.size = max(w.floor, closed[0].last), r.size-cap(closed[0].data)
		closed[0], closed = segment{}, closed[1:]
	}
	w.closed, w.open = closed, segment{data: make([]byte, 0, size)}
}

// Window returns the entries that have ended.
func (r *Ring) Window() Window { return r.window }

// read returns the selected records of the entries after an index. Once they take
// maxBytes it stops behind an entry, and returns its index; otherwise 0.
func (w Window) read(after uint64, f Filter, maxBytes int) (records []Record, stopped uint64) {
	size := 0
	for i := 0; i <= len(w.closed); i++ {
		seg := w.open
		if i < len(w.closed) {
			seg = w.closed[i]
		}
		for entries := wire.NewReader(seg.data); seg.last > after && entries.Len() > 0; {
			index, entry := entries.Uvarint(), wire.NewReader(entries.Bytes())
			for index > after && entry.Len() > 0 {
				before := entry.Len()
				if rec := readRecord(entry); f.Selects(&rec) {
					records, size = append(records, rec), size+before-entry.Len()
				}
			}
			if size >= maxBytes {
				return records, index
			}
		}
	}
	return records, 0
}
