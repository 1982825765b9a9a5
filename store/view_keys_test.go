package store

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
)

// SkipScan takes the keys of large values from the tables' indexes.
func TestSkipScanAmongLargeValues(t *testing.T) {
	s := open(t, t.TempDir())
	random := make([]byte, 100_000)
	rand.Read(random)
	values := [][]byte{[]byte("small"), random, bytes.Repeat([]byte("v"), 100_000), nil}
	for round := range 3 {
		b := s.Begin()
		for i := round; i < 60; i += 1 + round {
			row := fmt.Appendf(nil, "row%02d%0*d", i, i%3*10_000, 0) // a long tombstone fills a block too
			if value := values[(i+round)%len(values)]; value == nil {
				b.Delete(row)
			} else {
				b.Put(row, value)
			}
		}
		check(t, b.Commit(Meta{Index: uint64(round + 1)}))
		flush(t, s)
		v := s.View()
		var got, want []string
		v.Scan([]byte("row"), nil, func(row, _ []byte) bool {
			want = append(want, string(row[:5]))
			return true
		})
		v.SkipScan([]byte("row"), func(row []byte) []byte {
			got = append(got, string(row[:5]))
			return append(slices.Clone(row), 0)
		})
		check(t, v.Err())
		v.Close()
		if len(want) == 0 || !slices.Equal(got, want) {
			t.Fatalf("round %d: %v, want %v", round, got, want)
		}
	}
}
