package lsm

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"shardkv/store/memtable"
	"shardkv/store/sstable"
)

func shardRow(shard, n int) []byte { return []byte{'d', 0, byte(shard), byte(n)} }

// shardWrites returns enough of each shard for a table of its own.
func shardWrites(shards ...int) (writes []memtable.Write) {
	for _, shard := range shards {
		for n := range 20 {
			writes = append(writes, memtable.Write{Row: shardRow(shard, n), Value: noise(uint64(shard+n), smallTable/16)})
		}
	}
	return writes
}

// arrive compacts shards into the level above the bottom, where level 0 goes in
// a larger tree, and returns the tables of the bottom.
func (f *fixture) arrive(shards ...int) []*sstable.Table {
	f.flush(shardWrites(shards...)...)
	f.compactL0Into(f.bottom() - 1)
	return f.tables(f.bottom())
}

// Shards that arrive between others are not rewritten, nor are those.
func TestArrivalsMoveTrivially(t *testing.T) {
	f := open(t, t.TempDir())
	old, now := f.arrive(1, 9), f.arrive(3, 5, 7)
	if len(old) != 2 || len(now) != 5 || now[0] != old[0] || now[4] != old[1] {
		t.Errorf("the bottom had %d tables and has %d, want three new ones between the same two", len(old), len(now))
	}
	f.expectRows()
	crashed := t.TempDir()
	check(t, os.CopyFS(crashed, os.DirFS(f.conf.Dir)))
	f.reopen(crashed)
	f.expectRows()
}

// A client's write to the preceding shard does not prevent the trivial move.
func TestArrivalAfterFewRows(t *testing.T) {
	f := open(t, t.TempDir())
	f.arrive(1, 9)
	f.flush(shardWrites(1)[5])
	if !slices.ContainsFunc(f.arrive(3), func(u *sstable.Table) bool { return bytes.Equal(firstRow(u), shardRow(3, 0)) }) {
		t.Error("no table of the bottom begins with the shard")
	}
	f.expectRows()
}

// Dropping one shard must not cost as much as rewriting all.
func TestCompactTombstonesLeavesOthersAlone(t *testing.T) {
	f := open(t, t.TempDir())
	old := f.arrive(1, 3, 5, 7)
	f.arrive(1, 5, 7) // newer versions wait above
	tombstones := shardWrites(3)
	for i, w := range tombstones {
		tombstones[i] = memtable.Write{Row: w.Row, Delete: true}
	}
	f.flush(tombstones...)
	check(t, f.CompactTombstones(t.Context()))
	if now := f.tables(f.bottom()); slices.Contains(now, old[1]) || !slices.Contains(now, old[3]) {
		t.Errorf("the dropped shard's table is there: %v; the last shard's: %v", slices.Contains(now, old[1]), slices.Contains(now, old[3]))
	}
	f.reopen(f.conf.Dir)
	f.expectRows()
}

func TestSplitter(t *testing.T) {
	f := open(t, t.TempDir())
	f.arrive(1, 3, 5)
	f.arrive(1, 4)
	for _, c := range []struct {
		name      string
		last, row []byte
		overlap   int64
		want      uint32 // bytes from which on the table ends there
	}{
		{"within a table", shardRow(3, 1), shardRow(3, 2), 0, TableBytes},
		{"into the next", shardRow(3, 1), shardRow(4, 1), 0, TableBytes / 2},
		{"out of one", shardRow(1, 1), shardRow(2, 1), 0, smallTable},
		{"into one", shardRow(2, 1), shardRow(3, 1), 0, smallTable},
		{"behind all", shardRow(6, 1), shardRow(7, 1), 0, TableBytes},
		{"over a shard", shardRow(6, 1), shardRow(8, 1), 0, smallTable},
		{"over too much", shardRow(3, 1), shardRow(4, 1), maxOverlap, 0},
	} {
		ends := func(written uint32) bool {
			b := splitter{grandparents: f.tables(f.bottom())}
			b.shouldSplit(nil, c.last, 0)
			b.overlap += c.overlap
			return b.shouldSplit(c.last, c.row, written)
		}
		if !ends(c.want) || c.want > 0 && ends(c.want-1) {
			t.Errorf("%s: a table does not end from %d bytes on", c.name, c.want)
		}
	}
}

// If this fails, the last few rows of a large shard tie the next one to it, however far away, and
// nothing that arrives between them moves trivially.
func TestSplitAfterFullTable(t *testing.T) {
	var b splitter
	got := []bool{
		b.shouldSplit(shardRow(1, 1), shardRow(1, 2), TableBytes),
		b.shouldSplit(shardRow(1, 2), shardRow(7, 1), 1),
		b.shouldSplit(shardRow(7, 1), shardRow(9, 1), 1),
	}
	if want := []bool{true, true, false}; !slices.Equal(got, want) {
		t.Errorf("tables end: %v, want %v", got, want)
	}
}
