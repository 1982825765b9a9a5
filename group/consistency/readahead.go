package consistency

import (
	"bytes"
	"slices"

	"shardkv/store"
)

// readAheadBytes bounds the rows in a window.
const readAheadBytes = 8 << 10

// ReadAhead answers short scans in ascending order from a window of copied rows. Collections lie in
// the order of their keys, and to begin a scan of the store costs far more than a small one's rows.
type ReadAhead struct {
	*store.View

	from, to []byte // the window has all rows from the one to before the other
	window   []copiedRow
}

type copiedRow struct{ row, value []byte }

// ScanRange is that of the View, for bounds with the same first byte.
func (r *ReadAhead) ScanRange(lo, hi []byte, reverse bool, fn func(row, value []byte) bool) {
	if !r.covers(lo, hi) {
		r.fill(lo)
	}
	if reverse || !r.covers(lo, hi) {
		r.View.ScanRange(lo, hi, reverse, fn)
		return
	}
	first, _ := slices.BinarySearchFunc(r.window, lo, func(c copiedRow, lo []byte) int { return bytes.Compare(c.row, lo) })
	for _, c := range r.window[first:] {
		if bytes.Compare(c.row, hi) >= 0 || !fn(c.row, c.value) {
			return
		}
	}
}

func (r *ReadAhead) covers(lo, hi []byte) bool {
	return bytes.Compare(r.from, lo) <= 0 && bytes.Compare(hi, r.to) <= 0
}

// fill makes a new window, since an enclosing scan may still use the old one.
func (r *ReadAhead) fill(from []byte) {
	r.from, r.to, r.window = bytes.Clone(from), []byte{from[0] + 1}, nil
	size := 0
	r.View.ScanRange(r.from, r.to, false, func(row, value []byte) bool {
		size += len(row) + len(value)
		if size > readAheadBytes {
			r.to = bytes.Clone(row)
			return false
		}
		r.window = append(r.window, copiedRow{bytes.Clone(row), bytes.Clone(value)})
		return true
	})
}
