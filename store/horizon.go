package store

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"shardkv/store/memtable"
)

// horizon says which versions are visible and which must be kept.
type horizon struct {
	mu        sync.Mutex
	last      Meta
	durable   uint64            // index of the last checkpoint
	discard   uint64            // up to here compactions keep only the newest version of a row
	pins      map[uint64]int    // index -> views
	lasting   map[uint64]int    // index -> lasting views, which are not among pins
	holds     int               // views that need every later index too
	memtables []*memtable.Table // newest first, never changed in place; the first takes the writes
	unflushed bool              // the second memtable is being flushed
	retired   bool              // no new views
	idle      chan struct{}     // closed when retired and without views
}

func newHorizon() horizon {
	return horizon{pins: map[uint64]int{}, lasting: map[uint64]int{}, idle: make(chan struct{})}
}

// pin holds a point for a view, and returns its index and the memtables to read it
// with.
func (h *horizon) pin(at point) (index uint64, memtables []*memtable.Table, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if index = at.index; at.newest {
		index = h.last.Index
	}
	oldest := max(h.discard, h.memtables[len(h.memtables)-1].Base)
	switch {
	case h.retired:
		return 0, nil, ErrReplaced
	case index > h.last.Index || index < oldest:
		return 0, nil, fmt.Errorf("store: no view at index %d: rows are kept from %d to %d", index, oldest, h.last.Index)
	}
	if at.lasting {
		h.lasting[index]++
		return index, nil, nil
	}
	h.pins[index]++
	if at.hold {
		h.holds++
	}
	return index, h.memtables, nil
}

func (h *horizon) unpin(index uint64, hold bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.pins[index]--; h.pins[index] == 0 {
		delete(h.pins, index)
	}
	if hold {
		h.holds--
		h.shed()
	}
	h.settle()
}

func (h *horizon) unpinLasting(index uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lasting[index]--
	if h.lasting[index] == 0 {
		delete(h.lasting, index)
	}
	h.settle()
}

// lastingIndexes returns the indexes of the lasting views, ascending.
func (h *horizon) lastingIndexes() []uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.lasting))
}

// reset starts with an empty memtable over tables that stand for m.
func (h *horizon) reset(m Meta) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.last, h.memtables = m, []*memtable.Table{memtable.New(m.Index, 0)}
}

// top returns the last committed index and the memtables to read it with.
func (h *horizon) top() (index uint64, memtables []*memtable.Table) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last.Index, h.memtables
}

// active returns the memtable that takes the writes. Under database.writing.
func (h *horizon) active() *memtable.Table {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.memtables[0]
}

// rotate begins a new memtable and returns the one before and what it stands for;
// nil if there is nothing to flush. Under database.writing.
func (h *horizon) rotate() (*memtable.Table, Meta) {
	h.mu.Lock()
	defer h.mu.Unlock()
	top := h.memtables[0]
	if h.last.Index == top.Base && top.Size() == 0 {
		return nil, h.last
	}
	h.memtables = append([]*memtable.Table{memtable.New(h.last.Index, top.Len())}, h.memtables...)
	h.unflushed = true
	return top, h.last
}

// flushPending reports whether a rotated memtable is not yet in a table.
func (h *horizon) flushPending() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.unflushed
}

// flushed notes that the rotated memtable is in a table.
func (h *horizon) flushed() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unflushed = false
	h.shed()
}

// shed drops the flushed memtables that no Hold needs. Under mu.
func (h *horizon) shed() {
	keep := 1
	if h.holds > 0 {
		keep += keptMemtables
	} else if h.unflushed {
		keep++
	}
	if keep < len(h.memtables) {
		h.memtables = slices.Clone(h.memtables[:keep]) // or their array would keep the others
	}
}

// settle closes idle once nobody reads a retired generation. Under mu.
func (h *horizon) settle() {
	if h.retired && len(h.pins) == 0 && len(h.lasting) == 0 {
		select {
		case <-h.idle:
		default:
			close(h.idle)
		}
	}
}

// retire refuses new views; idle closes when the last one does.
func (h *horizon) retire() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.retired = true
	h.settle()
}

// advanceDiscard returns the index up to which a compaction keeps only the newest version of a
// row: neither the last checkpoint nor an open view sees others, and no view is opened below.
// Lasting views do not hold it back.
func (h *horizon) advanceDiscard() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := h.durable
	if len(h.pins) > 0 {
		at = min(at, slices.Min(slices.Collect(maps.Keys(h.pins))))
	}
	h.discard = max(h.discard, at)
	return h.discard
}

func (h *horizon) meta() Meta {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last
}

// publish makes a committed meta the one that views see.
func (h *horizon) publish(m Meta) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.last = m
}
