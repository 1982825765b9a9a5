package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// If this fails, a lookup or a scan finds another version than Badger's own would: with rows and values
// of all sizes, many versions, in level 0 and below.
func TestReadsAgainstBadger(t *testing.T) {
	s, r := open(t, t.TempDir()), rand.New(rand.NewPCG(1, 2))
	defer s.View().Close() // merges keep every version
	db := s.db.Load()
	row := func(n int) []byte { return append(testRow(n/4), make([]byte, []int{0, 1, 2 * usualKey, 5000}[n%4])...) }
	mergeAtUsual(s)
	const rows, spills = 400, levelZeroTables + 3
	for index := uint64(1); index <= spills; index++ {
		b := s.Begin()
		for range rows / 3 {
			if n := r.IntN(rows); r.IntN(4) == 0 {
				b.Delete(row(n))
			} else {
				b.Put(row(n), bytes.Repeat([]byte{byte(index)}, r.IntN(1<<r.IntN(14))))
			}
		}
		if err := b.Commit(testMeta(index)); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Checkpoint(); err != nil {
			t.Fatal(err)
		}
		await(t, "a merge", func() bool { return len(db.levels[0].list()) < levelZeroTables })
	}
	for index := range uint64(spills + 1) {
		txn := db.bdb.NewTransactionAt(index, false)
		defer txn.Discard()
		for n := range rows + 4 {
			var want []byte
			item, err := txn.Get(row(n))
			if err == nil {
				want, err = item.ValueCopy(nil)
			}
			if err != nil && !errors.Is(err, badger.ErrKeyNotFound) {
				t.Fatal(err)
			}
			if got, ok, err := db.lookup(row(n), index); err != nil || ok != (item != nil) || !bytes.Equal(got, want) {
				t.Fatalf("row %d at %d: %d bytes, %v, %v; want %d bytes, %v", n, index, len(got), ok, err, len(want), item != nil)
			}
		}
		for range 20 {
			from := row(r.IntN(rows))
			scansAgree(t, &reading{db: db, index: index}, txn, from[:r.IntN(len(testRow(0))+1)], from)
		}
	}
}

// scansAgree holds a scan against Badger's iterator.
func scansAgree(t *testing.T, r *reading, txn *badger.Txn, prefix, from []byte) {
	t.Helper()
	it := txn.NewIterator(badger.IteratorOptions{Prefix: prefix})
	defer it.Close()
	it.Seek(from)
	err := r.scan(prefix, from, func(row, value []byte) ([]byte, bool) {
		if !it.Valid() || !bytes.Equal(row, it.Item().Key()) {
			t.Fatalf("prefix %q at %d: Badger does not have %.20q here", prefix, r.index, row)
		}
		if want, err := it.Item().ValueCopy(nil); err != nil || !bytes.Equal(value, want) {
			t.Fatalf("row %.20q at %d: %d bytes, want %d; %v", row, r.index, len(value), len(want), err)
		}
		it.Next()
		return nil, true
	})
	if err != nil || it.Valid() {
		t.Fatalf("prefix %q at %d: the scan ended early: %v", prefix, r.index, err)
	}
}

// If this fails, tables that Badger's own builder wrote for earlier releases are read wrongly,
// or a run loses entries between two tables.
func TestIteratorOverTablesOfBadger(t *testing.T) {
	const each, all = 100, 300
	row := func(n int) []byte { return fmt.Appendf(nil, "row %03d", n) }
	var tables []*table.Table
	for first := 0; first < all; first += each {
		b := table.NewTableBuilder(table.Options{BlockSize: blockBytes, TableSize: 1 << 20})
		defer b.Close()
		for n := first; n < first+each; n++ {
			b.Add(appendKey(nil, row(n), 7), y.ValueStruct{Meta: byte(n) & bitDelete, Value: make([]byte, n)}, 0)
		}
		built, err := table.CreateTable(tablePath(t.TempDir(), 1), b)
		if err != nil {
			t.Fatal(err)
		}
		defer built.DecrRef()
		tables = append(tables, built)
	}
	for from := range all + 1 {
		var it iterator
		it.add(tables...)
		n := from
		for it.seek(row(from)); it.valid(); it.next() {
			if e := it.entry(); !bytes.Equal(e.row(), row(n)) || e.version() != 7 || len(e.value) != n || e.delete != (n%2 == 1) {
				t.Fatalf("from %d: entry %d is %v", from, n, e)
			}
			n++
		}
		if err := errors.Join(it.err, it.close()); err != nil || n != all {
			t.Fatalf("from %d: ended at %d: %v", from, n, err)
		}
	}
}
