package store

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/tooling/testsize"
)

type rangeReader interface {
	Get(row []byte) ([]byte, bool)
	ScanRange(lo, hi []byte, reverse bool, fn func(row, value []byte) bool)
}

// randomRow draws from few rows, in several partitions, that are prefixes of each other.
func randomRow(r *rand.Rand) string {
	row := []byte{"r\xff"[r.IntN(2)]}
	for range r.IntN(7) {
		row = append(row, "\x00\xff"[r.IntN(2)])
	}
	return string(row)
}

// expectRange compares one random scan with a map, and calls during inside it.
func expectRange(t *testing.T, r *rand.Rand, from rangeReader, rows map[string]string, during func()) {
	lo, hi, reverse, limit := randomRow(r), randomRow(r), r.IntN(2) == 0, 1<<r.IntN(9)
	lo, hi = lo[:len(lo)-r.IntN(2)], hi[:len(hi)-r.IntN(2)]
	var got, want [][2]string
	for _, row := range slices.Sorted(maps.Keys(rows)) {
		if row >= lo && (hi == "" || row < hi) {
			want = append(want, [2]string{row, rows[row]})
		}
	}
	if reverse {
		slices.Reverse(want)
	}
	from.ScanRange([]byte(lo), []byte(hi), reverse, func(row, value []byte) bool {
		during()
		if now, _ := from.Get(row); string(now) != rows[string(row)] {
			t.Errorf("get %q: %.8q, want %.8q", row, now, rows[string(row)])
		}
		got = append(got, [2]string{string(row), string(value)})
		return len(got) < limit
	})
	if want = want[:min(limit, len(want))]; !slices.Equal(got, want) {
		t.Fatalf("from %q to %q, reverse %v:\n got %.8q\nwant %.8q", lo, hi, reverse, got, want)
	}
}

// Batches and old views scan like a sorted map, wherever the versions of a row lie,
// also while the callback writes, reads and scans.
func TestScanRangeTwin(t *testing.T) {
	t.Parallel()
	s, r, rows := open(t, t.TempDir()), rand.New(rand.NewPCG(41, 1)), map[string]string{}
	var views []*View
	var seen []map[string]string
	for index := uint64(1); index <= testsize.Pick[uint64](80, 200); index++ {
		b := s.Begin()
		write := func() {
			if row := randomRow(r); r.IntN(3) == 0 {
				b.Delete([]byte(row))
				delete(rows, row)
			} else {
				rows[row] = strings.Repeat(fmt.Sprint(r.IntN(1e4)), 1<<r.IntN(11))
				b.Put([]byte(row), []byte(rows[row]))
			}
		}
		for range 5 {
			write()
			write()
			expectRange(t, r, b, rows, func() {
				if r.IntN(10) == 0 {
					write()
					expectRange(t, r, b, rows, func() {})
				}
			})
		}
		check(t, b.Commit(testMeta(index)))
		if index%17 == 0 {
			v := s.View()
			defer v.Close()
			views, seen = append(views, v), append(seen, maps.Clone(rows))
		}
		if index%60 == 0 {
			check(t, s.db.Load().compact(t.Context()))
		} else if index%10 == 0 {
			flush(t, s)
		}
		for i, v := range views {
			expectRange(t, r, v, seen[i], func() {})
			check(t, v.Err())
		}
	}
}

// BenchmarkShortRange reads the one live row among tombstones. The time should
// hardly depend on their number.
func BenchmarkShortRange(b *testing.B) {
	row := func(n int) []byte { return binary.BigEndian.AppendUint64([]byte("e00"), uint64(n)) }
	for _, where := range []string{"batch", "memtable", "table"} {
		for _, rows := range []int{100, 100_000} {
			b.Run(fmt.Sprint(where, "/", rows), func(b *testing.B) {
				s := open(b, b.TempDir())
				batch, lo, hi := s.Begin(), row(rows/2), row(rows/2+1)
				for n := range rows {
					batch.Delete(row(n))
				}
				if batch.Put(lo, nil); where != "batch" {
					check(b, batch.Commit(testMeta(1)))
					if where == "table" {
						flush(b, s)
					}
					batch = s.Begin()
				}
				defer batch.Discard()
				scan := func(reverse bool) { batch.ScanRange(lo, hi, reverse, func(_, _ []byte) bool { return true }) }
				scan(false)
				b.ReportAllocs()
				for reverse := false; b.Loop(); reverse = !reverse {
					scan(reverse)
				}
			})
		}
	}
}
