package lsm

import (
	"bytes"

	"shardkv/store/memtable"
	"shardkv/store/sstable"
)

// maxOverlap bounds the grandparent bytes within one output table's range, and
// so the time and space of that table's own compaction.
const maxOverlap = 8 * TableBytes

// splitter decides where the output tables of a compaction end. It prefers the
// ends of grandparents, the tables of the next lower level, so that none is
// rewritten for two outputs (RocksDB's level_compaction_dynamic_file_size).
type splitter struct {
	inputs       []*sstable.Table
	grandparents []*sstable.Table // those that do not end before the last row
	inside       bool             // the last row is in the range of the first
	overlap      int64            // bytes of those passed since the current table began
	continued    bool             // the previous table ended only because of its size
}

// shouldSplit reports whether the current table, of so many bytes, ends between
// last and row. It must see every row; for the first, last is nil.
func (s *splitter) shouldSplit(last, row []byte, written uint32) bool {
	passed, wasInside := false, s.inside
	for len(s.grandparents) > 0 && bytes.Compare(lastRow(s.grandparents[0]), row) < 0 {
		s.overlap += sstable.DataBytes(s.grandparents[0])
		s.grandparents, passed = s.grandparents[1:], true
	}
	s.inside = len(s.grandparents) > 0 && bytes.Compare(firstRow(s.grandparents[0]), row) <= 0

	// Rows with nothing below them, like those of an arriving shard, can go down
	// by trivial moves if they have their own tables that span no absent partition.
	previous, next := memtable.PartitionOf(last), memtable.PartitionOf(row)
	gap := s.inside != wasInside || next > previous+1
	startsLarge := gap && next != previous && s.inputBytes(next) >= smallTable
	enough := uint32(TableBytes)
	switch {
	case last == nil, s.overlap > maxOverlap, gap && s.continued, startsLarge:
		enough = 0
	case gap:
		enough = smallTable
	case passed:
		enough = TableBytes / 2
	}
	if written < enough {
		return false
	}
	s.overlap, s.continued = 0, !gap && written >= TableBytes/2
	return true
}

// inputBytes estimates the size of a partition in the inputs.
func (s *splitter) inputBytes(p memtable.Partition) (bytes int64) {
	from, to := p.Prefix(), (p + 1).Prefix()
	for _, t := range s.inputs {
		bytes += sstable.ApproximateOffset(t, to) - sstable.ApproximateOffset(t, from)
	}
	return bytes
}
