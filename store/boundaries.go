package store

import (
	"bytes"
	"math"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

const (
	// smallTable is the least that is worth a file of its own, in bytes.
	smallTable = tableBytes / 16
	// maxOverlap bounds the bytes of the next level that lie wholly within a table's range,
	// and so the time and the space that its merge takes.
	maxOverlap = 8 * tableBytes
)

// boundaries says where the tables of a merge end: if it can be, where one of the next level
// does, which then is not written again for each of two (RocksDB's
// level_compaction_dynamic_file_size). The zero value has no next level.
type boundaries struct {
	inputs  []*table.Table // that the rows come from
	below   []*table.Table // of the next level, those that do not end before the last row
	inside  bool           // that row is in the range of the first
	overlap int64          // bytes of those that have ended since the table at hand began
	sequel  bool           // the table at hand goes on where one ended for its size
}

// advance goes from the last row to the next, and says whether the table at hand, of so many
// bytes, ends between them. It must see every row; before the first, last is nil.
func (b *boundaries) advance(last, row []byte, written uint32) bool {
	passed, wasInside := false, b.inside
	for len(b.below) > 0 && bytes.Compare(y.ParseKey(b.below[0].Biggest()), row) < 0 {
		b.overlap += b.below[0].Size()
		b.below, passed = b.below[1:], true
	}
	b.inside = len(b.below) > 0 && bytes.Compare(y.ParseKey(b.below[0].Smallest()), row) <= 0

	// Rows with nothing below them, as of a shard that arrives, sink without being written
	// again. So they get tables of their own, and none should span a part that is absent,
	// however few rows come before them.
	gap := b.inside != wasInside || partOf(row) > partOf(last)+1
	largePart := gap && partOf(row) != partOf(last) && b.bytesOf(partOf(row)) >= smallTable // begins here
	enough := uint32(tableBytes)
	switch {
	case last == nil, b.overlap > maxOverlap, gap && b.sequel, largePart:
		enough = 0
	case gap:
		enough = smallTable
	case passed:
		enough = tableBytes / 2
	}
	if written < enough {
		return false
	}
	b.overlap, b.sequel = 0, !gap && written >= tableBytes/2
	return true
}

// bytesOf returns about how many bytes the inputs have of a part.
func (b *boundaries) bytesOf(p part) (bytes int64) {
	from, to := appendKey(nil, p.prefix(), math.MaxUint64), appendKey(nil, (p+1).prefix(), math.MaxUint64)
	for _, t := range b.inputs {
		bytes += offsetOf(t, to) - offsetOf(t, from)
	}
	return bytes
}
