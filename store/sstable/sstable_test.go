package sstable

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"shardkv/internal/tooling/storetest"
	"shardkv/store/fault"
)

// sample returns a table of several blocks. Its mapping is writable.
func sample(t testing.TB, codec Codec) *Table {
	b := NewDir(t.TempDir(), 0).NewBuilder(codec, 0, nil)
	for n := range 200 {
		storetest.Check(t, b.Add(Entry{Key: AppendKey(nil, fmt.Appendf(nil, "r%03d", n), 1), Value: make([]byte, 100)}, false))
	}
	built, err := b.Finish()
	storetest.Check(t, err)
	t.Cleanup(func() { storetest.Check(t, built.DecrRef()) })
	return built
}

// Badger panics over some of these bits when it opens the table.
func TestVerifyEndsCoversTheLastBlock(t *testing.T) {
	r := newReader(sample(t, Plain))
	last := r.raw(r.count - 1)
	verify := func() error { return VerifyEnds(r.table.Filename(), Plain, func(_, _ []byte) error { return nil }) }
	for bit := range 8 * 24 { // the count of entries, the checksum and its length
		last[len(last)-1-bit/8] ^= 1 << (bit % 8)
		if err := verify(); !errors.Is(err, fault.ErrDamaged) {
			t.Errorf("bit %d from the end: %v", bit, err)
		}
		last[len(last)-1-bit/8] ^= 1 << (bit % 8)
	}
	storetest.Check(t, verify())
}

// An index that is damaged after it was checked must not shorten a scan.
func TestIndexThatLostBlocks(t *testing.T) {
	r := newReader(sample(t, Plain))
	r.index.MutateUint32(r.handles-4, 1) // a vector follows its length
	var it Iterator
	defer it.Close()
	it.AddRun(r.table)
	for it.SeekGE([]byte("r")); it.Valid(); it.Next() {
	}
	if !errors.Is(it.Err(), fault.ErrDamaged) {
		t.Errorf("got %v, want ErrDamaged", it.Err())
	}
}

// If this fails, tables that Badger's own builder wrote are read wrongly,
// or a run loses entries between two tables.
func TestIteratorOverTablesOfBadger(t *testing.T) {
	const each, all = 100, 300
	row := func(n int) []byte { return fmt.Appendf(nil, "row %03d", n) }
	var tables []*Table
	for first := 0; first < all; first += each {
		b := table.NewTableBuilder(table.Options{BlockSize: blockBytes, TableSize: 1 << 20})
		defer b.Close()
		for n := first; n < first+each; n++ {
			b.Add(AppendKey(nil, row(n), 7), y.ValueStruct{Meta: byte(n) & bitDelete, Value: make([]byte, n)}, 0)
		}
		path := table.NewFilename(1, t.TempDir())
		storetest.Check(t, os.WriteFile(path, b.Finish(), 0o600))
		built, err := Open(path, Plain)
		storetest.Check(t, err)
		defer built.DecrRef()
		tables = append(tables, built)
	}
	for from := range all + 1 {
		var it Iterator
		it.AddRun(tables...)
		n := from
		for it.SeekGE(row(from)); it.Valid(); it.Next() {
			if e := it.Entry(); !bytes.Equal(e.Row(), row(n)) || e.Version() != 7 || len(e.Value) != n || e.Delete != (n%2 == 1) {
				t.Fatalf("from %d: entry %d is %v", from, n, e)
			}
			n++
		}
		if err := errors.Join(it.Err(), it.Close()); err != nil || n != all {
			t.Fatalf("from %d: ended at %d: %v", from, n, err)
		}
	}
}

func FuzzTable(f *testing.F) {
	for _, codec := range codecs {
		b := bytes.Clone(sample(f, codec).Data)
		f.Add(b)
		f.Add(b[:len(b)/2])
	}
	f.Add(make([]byte, 16))
	f.Fuzz(func(t *testing.T, b []byte) {
		path := filepath.Join(t.TempDir(), "t")
		storetest.Check(t, os.WriteFile(path, b, 0o644))
		for _, codec := range codecs {
			_ = Verify(path, codec, func(int) error { return nil })
			_ = VerifyEnds(path, codec, func(_, _ []byte) error { return nil })
			_, _ = literal(codec, b)
			_, _ = decompress(codec, nil, b)
		}
		_, _ = openBlock(b)
	})
}
