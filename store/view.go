package store

import (
	"bytes"

	"shardkv/store/fault"
	"shardkv/store/memtable"
)

// View is the rows at one index. For one goroutine at a time. The slices that
// Get returns stay valid and must not be changed.
type View struct {
	reading
	hold    bool
	lasting *baseline // nil unless the view is from Store.Lasting
	err     error
	closed  bool
}

// View pins the rows at the last committed index. It never fails: a view of a
// damaged or closed store finds nothing and Err says why. Close it soon: what it
// pins takes disk space.
func (s *Store) View() *View { return s.newest(point{}) }

// Hold is a View that keeps every later index readable by ViewAt too, until it
// is closed or keptMemtables flushes have passed: memory is bounded.
func (s *Store) Hold() *View { return s.newest(point{hold: true}) }

func (s *Store) newest(at point) *View {
	at.newest = true
	v, err := s.view(at)
	if err != nil {
		return &View{err: err, closed: true}
	}
	return v
}

// ViewAt pins the rows at an index, which may be older than the last committed
// one, but not older than both the last checkpoint and the oldest open Hold. It
// costs what View costs. A caller whose index was overtaken takes the newer one
// that it will have published by now.
func (s *Store) ViewAt(index uint64) (*View, error) { return s.view(point{index: index}) }

// point says what a view is to show.
type point struct {
	index   uint64
	newest  bool // the last committed index instead
	hold    bool
	lasting bool
}

func (s *Store) view(at point) (*View, error) {
	for {
		db := s.db.Load()
		if err := db.latch.Err(); err != nil {
			return nil, err
		}
		index, memtables, err := db.pin(at)
		if err == nil {
			return &View{reading: reading{db: db, index: index, memtables: memtables}, hold: at.hold}, nil
		}
		if s.db.Load() == db { // else Install came between
			return nil, err
		}
	}
}

// Index returns the pinned index.
func (v *View) Index() uint64 { return v.index }

// Get returns the value of a row. After a fault it finds nothing, and Err says
// why: check Err before believing an absence.
func (v *View) Get(row []byte) ([]byte, bool) {
	if v.unusable() {
		return nil, false
	}
	value, ok, err := v.get(row)
	v.Fail(err)
	return value, ok
}

// Scan calls fn for every row with that prefix, ascending, beginning with the
// row from (included; nil = the first), until fn returns false. Row and value are valid
// during the call only. After a fault it ends early, and Err says why.
func (v *View) Scan(prefix, from []byte, fn func(row, value []byte) bool) {
	if !v.unusable() {
		v.Fail(v.scan(memtable.Prefix(prefix, from), fn, nil))
	}
}

// ScanRange is Scan over the rows from lo up to but not including hi, descending if
// reverse is set. An empty bound is no bound. Deleted rows outside the bounds cost
// nothing. fn may read and scan the view.
func (v *View) ScanRange(lo, hi []byte, reverse bool, fn func(row, value []byte) bool) {
	if !v.unusable() {
		v.Fail(v.scan(memtable.Bounds{Lo: string(lo), Hi: string(hi), Reverse: reverse}, fn, nil))
	}
}

// SkipScan calls fn for the first row with that prefix, and then for the first
// one from the row on that fn returned, which is above, until fn returns nil. All
// is one pass, and what it skips costs little. Large values are not read. Row is valid during the call only. After a
// fault it ends early, and Err says why.
func (v *View) SkipScan(prefix []byte, fn func(row []byte) (to []byte)) {
	if v.unusable() {
		return
	}
	bounds := memtable.Prefix(prefix, nil)
	bounds.NoValues = true
	var to []byte
	err := v.scan(bounds, func(row, _ []byte) bool {
		to = fn(row)
		if len(to) == len(row)+1 && to[len(row)] == 0 && bytes.HasPrefix(to, row) {
			to = nil // a step is cheaper than a seek
			return true
		}
		return to != nil
	}, &to)
	v.Fail(err)
}

// Extents shows where the bytes lie, without reading the rows. It calls fn with a row and about the
// bytes that are stored from there on, for each row in memory and each block on disk. Neighbouring
// rows come in order. They may have been deleted, and are valid during the call only.
func (v *View) Extents(fn func(row []byte, bytes int)) {
	if v.unusable() {
		return
	}
	for _, mem := range v.memory() {
		for w := range mem.All(v.index) {
			if !w.Delete {
				fn(w.Row, int(w.Size()))
			}
		}
	}
	v.Fail(v.db.tree.Extents(func(row []byte, bytes int) {
		defer fault.PassPanic()
		fn(row, bytes)
	}))
}

func (v *View) unusable() bool {
	if v.err == nil && v.closed {
		v.err = ErrClosed
	}
	return v.err != nil
}

// Fail records that the caller cannot use a row it has read. The view then acts
// as after a read error, but the store does not fail. A nil error is ignored.
func (v *View) Fail(err error) {
	if v.err == nil {
		v.err = err
	}
}

// Err returns the first fault.
func (v *View) Err() error { return v.err }

// Close lets go of the pin. It is idempotent.
func (v *View) Close() {
	if v.closed {
		return
	}
	v.closed = true
	if v.lasting != nil {
		v.db.unpinLasting(v.index)
	} else {
		v.db.unpin(v.index, v.hold)
	}
}
