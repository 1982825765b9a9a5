package lsm

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"shardkv/internal/tooling/storetest"
	"shardkv/store/memtable"
	"shardkv/store/sstable"
)

// mixed returns values of all sizes, of which some compress, in the order of their rows.
func (f *fixture) mixed() (writes []memtable.Write) {
	for shift := range 21 {
		writes = append(writes,
			memtable.Write{Row: fmt.Appendf(nil, "row%02da%d", shift, f.index), Value: storetest.Text(f.index, 1<<shift-1)},
			memtable.Write{Row: fmt.Appendf(nil, "row%02db%d", shift, f.index), Value: noise(f.index, 1<<shift/4)})
	}
	return writes
}

// mixCodecs leaves one table of each codec, and compression off.
func (f *fixture) mixCodecs() {
	check(f.t, f.Ingest(1, func(put func(row, value []byte) error) error {
		for _, w := range f.mixed() {
			f.rows[w.Key()] = w.Value
			check(f.t, put(w.Row, w.Value))
		}
		return nil
	}))
	f.index = 1
	f.flush(f.mixed()...)
	f.plain.Store(true)
	f.flush(f.mixed()...)
	f.expectCodecs(sstable.Plain, sstable.Snappy, sstable.Zstd)
}

func (f *fixture) expectCodecs(want ...sstable.Codec) {
	f.t.Helper()
	var got []sstable.Codec
	for _, t := range slices.Concat(f.allTables()...) {
		got = append(got, t.CompressionType())
	}
	slices.Sort(got)
	got = slices.Compact(got)
	if !slices.Equal(got, want) {
		f.t.Fatalf("codecs %v, want %v", got, want)
	}
}

func TestBadgerReadsAllCodecs(t *testing.T) {
	f := open(t, t.TempDir())
	f.mixCodecs()
	f.reopen(f.conf.Dir)
	f.expectRows()
	check(t, f.Scrub(t.Context(), 1<<40))
	check(t, f.Close())
	if n := f.conf.Cache.Bytes(); n != 0 {
		t.Errorf("a closed tree has %d bytes in the cache", n)
	}

	db, err := badger.OpenManaged(badger.DefaultOptions(f.conf.Dir).WithLogger(nil))
	check(t, err)
	defer db.Close()
	check(t, db.VerifyChecksum())
	txn := db.NewTransactionAt(f.index, false)
	defer txn.Discard()
	for row, want := range f.rows {
		item, err := txn.Get([]byte(row))
		check(t, err)
		if got, err := item.ValueCopy(nil); err != nil || !bytes.Equal(got, want) {
			t.Errorf("row %s: %d bytes, want %d; %v", row, len(got), len(want), err)
		}
	}
}

// With compression turned off, a compaction needs more space than its inputs have.
func TestCompactionThatDecompresses(t *testing.T) {
	f := open(t, t.TempDir())
	f.mixCodecs()
	before, _ := f.Bytes()
	estimate := f.pick(0).outputBytes()
	f.compactL0Into(f.bottom())
	f.expectCodecs(sstable.Plain)
	f.expectRows()
	if after, _ := f.Bytes(); after < before*4/3 || after > estimate+estimate/100 {
		t.Errorf("%d bytes became %d, with an estimate of %d", before, after, estimate)
	}
}

// Otherwise data that compresses well would make compactions arbitrarily long.
func TestSizesCountUncompressedBytes(t *testing.T) {
	f := open(t, t.TempDir())
	zeros := make([]byte, 64<<10)
	check(t, f.Ingest(1, func(put func(row, value []byte) error) error {
		for n := range baseLevelBytes / len(zeros) {
			check(t, put(fmt.Appendf(nil, "row%05d", n), zeros))
		}
		return nil
	}))
	stored, data := f.Bytes()
	if stored > smallTable || data < baseLevelBytes {
		t.Errorf("%d bytes are stored in %d", data, stored)
	}
	if n := len(f.tables(f.bottom())); n != baseLevelBytes/TableBytes {
		t.Errorf("%d tables", n)
	}
	if to := f.pick(0).to; to != f.bottom()-1 {
		t.Errorf("level 0 is compacted into level %d", to)
	}
}

func TestBaseLevel(t *testing.T) {
	const unit = baseLevelBytes
	for _, c := range []struct {
		bytes []int64
		want  int
	}{
		{[]int64{0, 0, 0, 0, unit - 1}, 4},
		{[]int64{0, 0, 0, 0, 2 * unit}, 3},
		{[]int64{0, 0, 0, 2 * unit, 2 * unit}, 3}, // a backlog adds no level
		{[]int64{0, 0, 0, 0, 50 * unit}, 3},       // after a snapshot
		{[]int64{0, 0, 0, 2 * unit, 50 * unit}, 2},
		{[]int64{0, 1, 0, 0, 1}, 1},
	} {
		if got := (shape{bytes: c.bytes}).base(); got != c.want {
			t.Errorf("%v: level %d, want %d", c.bytes, got, c.want)
		}
	}
}
