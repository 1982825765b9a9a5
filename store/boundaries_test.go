package store

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4/table"
)

// Each shard of these tests is worth a table of its own.
const (
	shardRows  = 20
	shardValue = smallTable / 16
)

func shardPrefix(shard int) []byte { return binary.BigEndian.AppendUint16([]byte{'d'}, uint16(shard)) }

func shardRow(shard, n int) []byte { return append(shardPrefix(shard), byte(n)) }

// arrive writes shards and merges them into the level above the lowest, where level 0 goes in
// a larger store.
func arrive(t *testing.T, s *Store, shards ...int) {
	t.Helper()
	for _, shard := range shards {
		b := s.Begin()
		for n := range shardRows {
			b.Put(shardRow(shard, n), noise(uint64(shard+n), shardValue))
		}
		if err := b.Commit(testMeta(s.Meta().Index + 1)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	db := s.db.Load()
	db.compaction.mu.Lock()
	defer db.compaction.mu.Unlock()
	m := db.newMerge(0, len(db.levels)-2, db.levels[0].list()...)
	if err := m.run(); err != nil {
		t.Fatal(err)
	}
	if err := db.sink(); err != nil {
		t.Fatal(err)
	}
}

// expectShards wants these shards whole, and no other row.
func expectShards(t *testing.T, s *Store, shards ...int) {
	t.Helper()
	v := s.View()
	defer v.Close()
	if n := len(rowsOf(t, v)); n != len(shards)*shardRows {
		t.Errorf("%d rows, want %d", n, len(shards)*shardRows)
	}
	for _, shard := range shards {
		for n := range shardRows {
			if got, _ := v.Get(shardRow(shard, n)); !bytes.Equal(got, noise(uint64(shard+n), shardValue)) {
				t.Fatalf("row %d of shard %d is lost: %v", n, shard, v.Err())
			}
		}
	}
}

func lowestTables(s *Store) []*table.Table {
	levels := s.db.Load().levels
	return levels[len(levels)-1].list()
}

// If this fails, shards that arrive between others are written again and again, and those too.
func TestArrivalsSink(t *testing.T) {
	s := open(t, t.TempDir())
	arrive(t, s, 1, 9)
	old := lowestTables(s)
	arrive(t, s, 3, 5, 7)
	now := lowestTables(s)
	if len(old) != 2 || len(now) != 5 || now[0] != old[0] || now[4] != old[1] {
		t.Errorf("the lowest level had %d tables and has %d, want three new ones between the same two", len(old), len(now))
	}
	expectShards(t, s, 1, 3, 5, 7, 9)
	expectShards(t, open(t, crash(t, s)), 1, 3, 5, 7, 9)
}

// If this fails, a client's write to the shard before it keeps a shard that arrives from sinking.
func TestArrivalSinksBehindFewRows(t *testing.T) {
	s := open(t, t.TempDir())
	arrive(t, s, 1, 9)
	b := s.Begin()
	b.Put(shardRow(1, 5), noise(1+5, shardValue))
	if err := b.Commit(testMeta(s.Meta().Index + 1)); err != nil {
		t.Fatal(err)
	}
	arrive(t, s, 3)
	if !slices.ContainsFunc(lowestTables(s), func(t *table.Table) bool { return bytes.HasPrefix(t.Smallest(), shardRow(3, 0)) }) {
		t.Error("no table of the lowest level begins with the shard")
	}
	expectShards(t, s, 1, 3, 9)
}

// If this fails, the bytes of one shard that left cost as much as all that stay.
func TestReclaimLeavesOthersAlone(t *testing.T) {
	s := open(t, t.TempDir())
	arrive(t, s, 1, 3, 5, 7)
	old := lowestTables(s)
	arrive(t, s, 1, 5, 7) // newer versions wait above
	if n, _, err := s.DeletePrefixes([][]byte{shardPrefix(3)}, nil, 2*shardRows); n != shardRows || err != nil {
		t.Fatal(n, err)
	}
	if err := s.db.Load().compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if now := lowestTables(s); slices.Contains(now, old[1]) || !slices.Contains(now, old[3]) {
		t.Errorf("the table of the shard that left is there: %v; that of the last one: %v", slices.Contains(now, old[1]), slices.Contains(now, old[3]))
	}
	expectShards(t, reopen(t, s), 1, 5, 7)
}

func TestBoundaries(t *testing.T) {
	s := open(t, t.TempDir())
	arrive(t, s, 1, 3, 5)
	arrive(t, s, 1, 4)
	for _, c := range []struct {
		name      string
		last, row []byte
		overlap   int64
		want      uint32 // bytes from which on the table ends there
	}{
		{"within a table", shardRow(3, 1), shardRow(3, 2), 0, tableBytes},
		{"into the next", shardRow(3, 1), shardRow(4, 1), 0, tableBytes / 2},
		{"out of one", shardRow(1, 1), shardRow(2, 1), 0, smallTable},
		{"into one", shardRow(2, 1), shardRow(3, 1), 0, smallTable},
		{"behind all", shardRow(6, 1), shardRow(7, 1), 0, tableBytes},
		{"over a shard", shardRow(6, 1), shardRow(8, 1), 0, smallTable},
		{"over too much", shardRow(3, 1), shardRow(4, 1), maxOverlap, 0},
	} {
		ends := func(written uint32) bool {
			b := boundaries{below: lowestTables(s)}
			b.advance(nil, c.last, 0)
			b.overlap += c.overlap
			return b.advance(c.last, c.row, written)
		}
		if !ends(c.want) || c.want > 0 && ends(c.want-1) {
			t.Errorf("%s: a table does not end from %d bytes on", c.name, c.want)
		}
	}
}

// If this fails, the last few rows of a large shard tie the next one to it, however far away, and
// nothing that arrives between them sinks.
func TestBoundaryBehindFullTable(t *testing.T) {
	var b boundaries
	got := []bool{
		b.advance(shardRow(1, 1), shardRow(1, 2), tableBytes),
		b.advance(shardRow(1, 2), shardRow(7, 1), 1),
		b.advance(shardRow(7, 1), shardRow(9, 1), 1),
	}
	if want := []bool{true, true, false}; !slices.Equal(got, want) {
		t.Errorf("tables end: %v, want %v", got, want)
	}
}
