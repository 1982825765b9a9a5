package lsm

import (
	"shardkv/store/sstable"
)

// levelRatio is how many times larger a level is than the one above it.
const levelRatio = 10

// shape has the sizes of the levels, in uncompressed bytes. The time that a
// compaction takes depends on those, whereas Badger's scores count file bytes.
type shape struct {
	bytes    []int64
	l0Tables int
}

func (t *Tree) shape() shape {
	s := shape{bytes: make([]int64, len(t.levels)), l0Tables: len(t.tables(0))}
	for i, l := range t.levels {
		l.WithTables(func(tables []*sstable.Table) { s.bytes[i] = dataBytes(tables) })
	}
	return s
}

func (s shape) bottom() int { return len(s.bytes) - 1 }

// target returns the size from which a level below level 0 is too large.
func (s shape) target(level int) int64 {
	bytes := s.bytes[s.bottom()]
	for range s.bottom() - level {
		bytes /= levelRatio
	}
	return max(bytes, baseLevelBytes)
}

// needed reports whether the next level is too large to take level 0 directly.
func (s shape) needed(level int) bool { return s.target(level+1) > baseLevelBytes }

// base returns the level that level 0 is compacted into. It passes only empty
// levels, since newer versions must stay above older ones.
func (s shape) base() int {
	level := 1
	for level < s.bottom() && s.bytes[level] == 0 && (!s.needed(level) || s.bytes[level+1] < baseLevelBytes) {
		level++
	}
	return level
}

// score is 1 or more for a level that is too large.
func (s shape) score(level int) float64 {
	return float64(s.bytes[level]) / float64(s.target(level))
}

// urgency orders the levels that are due.
func (s shape) urgency(level int) float64 {
	const leastScore = 0.01
	switch {
	case level > 0:
		return s.score(level)
	case s.l0Tables > l0Urgent:
		return maxBacklog
	case s.l0Tables < l0Trigger:
		return 0
	}
	return float64(s.l0Tables) / l0Trigger / max(s.score(s.base()), leastScore)
}

// Bytes returns the size of all tables, and what it would be without compression.
func (t *Tree) Bytes() (stored, data int64) {
	for _, tables := range t.allTables() {
		stored += fileBytes(tables)
		data += dataBytes(tables)
	}
	return stored, data
}

// UpperBytes returns the uncompressed bytes above the bottom level, where the tombstones are.
func (t *Tree) UpperBytes() (bytes int64) {
	for level := range t.bottom() {
		bytes += dataBytes(t.tables(level))
	}
	return bytes
}

func fileBytes(tables []*sstable.Table) (bytes int64) {
	for _, t := range tables {
		bytes += t.Size()
	}
	return bytes
}

func dataBytes(tables []*sstable.Table) (bytes int64) {
	for _, t := range tables {
		bytes += sstable.DataBytes(t)
	}
	return bytes
}
