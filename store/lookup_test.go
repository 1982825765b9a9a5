package store

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/fb"
)

// If this fails, a read finds another version than Badger's own would: with rows and values
// of all sizes, many versions, in level 0 and below.
func TestLookupAgainstBadger(t *testing.T) {
	s, r := open(t, t.TempDir()), rand.New(rand.NewPCG(1, 2))
	defer s.View().Close() // merges keep every version
	db := s.db.Load()
	row := func(n int) []byte { return append(testRow(n/4), make([]byte, []int{0, 1, 2 * usualKey, 5000}[n%4])...) }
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
	}
}

// If this fails, a row is said not to exist because the end of its block, which no checksum
// covers, is damaged.
func TestLookupInDamagedFraming(t *testing.T) {
	for back := int64(1); back <= 12; back++ {
		s := open(t, t.TempDir())
		apply(t, s, 0, 400, every(3))
		spill(t, s)
		table := s.db.Load().levels[0].list()[0]
		var first fb.BlockOffset
		fetchIndex(table).Offsets(&first, 0)
		damageFile(t, table.Filename(), flip(int64(first.Len())-back))
		v := s.View()
		for row := range model(400) {
			v.Get([]byte(row))
		}
		if v.Close(); !errors.Is(v.Err(), ErrDamaged) {
			t.Errorf("byte %d from the end: %v", back, v.Err())
		}
	}
}
