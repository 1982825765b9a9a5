package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"shardkv/internal/tooling/storetest"
	"shardkv/internal/tooling/testsize"
	"shardkv/store/fault"
	"shardkv/store/memtable"
)

// Lookups and scans find the same versions as Badger's, with rows and values of
// all sizes, in level 0 and below.
func TestReadsAgainstBadger(t *testing.T) {
	f, r := open(t, t.TempDir()), rand.New(rand.NewPCG(1, 2))
	f.keepAll = true
	f.setTrigger(l0Trigger)
	row := func(n int) []byte {
		return append(fmt.Appendf(nil, "d%03d", n/4), make([]byte, []int{0, 1, 256, 5000}[n%4])...)
	}
	const rows = 400
	for range l0Trigger + 3 {
		writes := make([]memtable.Write, rows/3)
		for i := range writes {
			if writes[i] = (memtable.Write{Row: row(r.IntN(rows)), Delete: r.IntN(4) == 0}); !writes[i].Delete {
				writes[i].Value = storetest.Text(f.index, r.IntN(1<<r.IntN(14)))
			}
		}
		f.flush(writes...)
		f.settle()
	}
	if n := len(f.tables(0)); n != 3 {
		t.Fatalf("level 0 has %d tables", n)
	}
	copied := t.TempDir()
	writeFiles(t, copied, files(t, f.conf.Dir))
	db, err := badger.OpenManaged(storetest.BadgerOptions(copied))
	check(t, err)
	defer db.Close()
	for index := range f.index + 1 {
		txn := db.NewTransactionAt(index, false)
		defer txn.Discard()
		for n := range rows + 4 {
			var want []byte
			item, err := txn.Get(row(n))
			if err == nil {
				want, err = item.ValueCopy(nil)
			}
			if !errors.Is(err, badger.ErrKeyNotFound) {
				check(t, err)
			}
			if got, ok, err := f.Get(row(n), index); err != nil || ok != (item != nil) || !bytes.Equal(got, want) {
				t.Fatalf("row %d at %d: %d bytes, %v, %v; want %d bytes, %v", n, index, len(got), ok, err, len(want), item != nil)
			}
		}
		for range testsize.Pick(2, 20) {
			from := row(r.IntN(rows))
			f.expectSameScan(txn, from[:r.IntN(5)], from)
			f.expectMirrorScan(index, from[:2], from)
		}
	}
}

func (f *fixture) expectSameScan(txn *badger.Txn, prefix, from []byte) {
	it, index := txn.NewIterator(badger.IteratorOptions{Prefix: prefix}), txn.ReadTs()
	defer it.Close()
	it.Seek(from)
	f.each(index, prefix, from, func(w memtable.Write) {
		if !it.Valid() || !bytes.Equal(w.Row, it.Item().Key()) {
			f.t.Fatalf("prefix %q at %d: Badger does not have %.20q here", prefix, index, w.Row)
		}
		if want, err := it.Item().ValueCopy(nil); err != nil || !bytes.Equal(w.Value, want) {
			f.t.Fatalf("row %.20q at %d: %d bytes, want %d; %v", w.Row, index, len(w.Value), len(want), err)
		}
		it.Next()
	})
	if it.Valid() {
		f.t.Fatalf("prefix %q at %d: the scan ended early", prefix, index)
	}
}

// expectMirrorScan compares a descending scan with the ascending one.
func (f *fixture) expectMirrorScan(index uint64, prefix, from []byte) {
	var up, down []string
	describe := func(w memtable.Write) string { return fmt.Sprintf("%.50s %d %.8x", w.Row, len(w.Row), w.Value) }
	f.each(index, prefix, from, func(w memtable.Write) { up = append(up, describe(w)) })
	b := memtable.Prefix(prefix, from)
	b.Reverse = true
	check(f.t, f.Scan(index, b, func(it *Iterator) error {
		for ; ; it.Next() {
			w, err := it.Current()
			if w.Row == nil {
				return err
			}
			if !w.Delete {
				down = append(down, describe(*w))
			}
		}
	}))
	if slices.Reverse(down); !slices.Equal(up, down) {
		f.t.Fatalf("prefix %q at %d: the %d rows ascending differ from the %d descending", prefix, index, len(up), len(down))
	}
}

// Lookups find rows at the edge of a fence or a table, and among rows that are
// longer or shorter than their fences.
func TestFences(t *testing.T) {
	f := open(t, t.TempDir())
	var absent [][]byte
	for _, form := range []string{"a%d", "b\x00%06d\x00", "c, the same for more than a fence: %06d"} {
		var writes []memtable.Write
		for n := range 3001 {
			if row := fmt.Appendf(nil, form, n); n%2 == 0 && n < 3000 {
				writes = append(writes, memtable.Write{Row: row, Value: noise(uint64(n), 8<<10)}) // a block each
			} else {
				absent = append(absent, row)
			}
		}
		f.flush(writes...)
	}
	for _, where := range []string{"level 0", "bottom"} {
		f.expectRows()
		f.expectMirrorScan(f.index, nil, []byte("a"))
		for _, row := range absent {
			if _, ok, err := f.Get(row, f.index); ok || err != nil {
				t.Fatalf("%s: row %q: found %v, %v", where, row, ok, err)
			}
		}
		check(t, f.CompactTombstones(t.Context()))
	}
	if n := len(f.tables(f.bottom())); n < 3 {
		t.Fatalf("%d tables: no two end behind one fence", n)
	}
}

// A bad sector neither ends the process nor counts as damage, since the disk may
// be back soon. A truncated file raises the same signal.
func TestPageThatCannotBeRead(t *testing.T) {
	row := []byte("row")
	for name, read := range map[string]func(f *fixture) error{
		"get": func(f *fixture) error { _, _, err := f.Get(row, 1); return err },
		"scan": func(f *fixture) error {
			return f.Scan(1, memtable.Prefix(row, nil), func(*Iterator) error { return nil })
		},
	} {
		f := open(t, t.TempDir())
		f.flush(memtable.Write{Row: row})
		f.scheduler.mu.Lock() // no compaction looks at the table
		cut, err := os.Truncate(f.tables(0)[0].Filename(), 0), read(f)
		f.scheduler.mu.Unlock()
		if check(t, cut); err == nil || f.conf.Latch.Err() != err || errors.Is(err, fault.ErrDamaged) {
			t.Errorf("%s: %v, the latch has %v", name, err, f.conf.Latch.Err())
		}
	}
}
