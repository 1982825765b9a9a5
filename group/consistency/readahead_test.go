package consistency

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"shardkv/store"
)

func TestReadAheadShowsTheRowsOfItsView(t *testing.T) {
	s, err := store.Open(store.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	random, b := rand.New(rand.NewPCG(1, 2)), s.Begin()
	for i := range byte(100) {
		b.Put([]byte{'e', 2 * i}, make([]byte, readAheadBytes>>random.IntN(14)))
	}
	if err := b.Commit(store.Meta{Index: 1}); err != nil {
		t.Fatal(err)
	}
	ahead := ReadAhead{View: s.View()}
	defer ahead.Close()
	into := func(all *[]byte) func(row, value []byte) bool {
		return func(row, value []byte) bool {
			*all = append(append(*all, row...), value...)
			return row[1]%16 != 0
		}
	}
	for i := range 1000 {
		lo, hi, reverse := []byte{'e', byte(i % 210)}, []byte{'e', byte(i%210 + 1 + random.IntN(9))}, random.IntN(9) == 0
		var got, want []byte
		ahead.ScanRange(lo, hi, reverse, into(&got))
		ahead.View.ScanRange(lo, hi, reverse, into(&want))
		if !bytes.Equal(got, want) {
			t.Fatalf("%q to %q: %d bytes, want %d", lo, hi, len(got), len(want))
		}
	}
}
