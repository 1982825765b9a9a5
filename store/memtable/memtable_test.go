package memtable

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Rows of any length come once and in order, as the index sees them.
func TestIterator(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 1))
	word := func(most int) string {
		b := make([]byte, r.IntN(most+1))
		for i := range b {
			b[i] = "abc"[r.IntN(3)]
		}
		return "r" + string(b)
	}
	mem, seen := New(0, 0), map[uint64]map[string]Write{800: {}}
	for index := uint64(1); index <= 800; index++ {
		w := Write{Row: []byte(word(5)), Value: fmt.Append(nil, index), Delete: r.IntN(4) == 0}
		mem.Add(index, []Write{w})
		if seen[800][w.Key()] = w; index == 400 {
			seen[400] = maps.Clone(seen[800])
		}
	}
	for index, rows := range seen {
		all := slices.SortedFunc(maps.Values(rows), func(a, b Write) int { return bytes.Compare(a.Row, b.Row) })
		if got := slices.Collect(mem.All(index)); !reflect.DeepEqual(got, all) {
			t.Errorf("all at %d: got %v, want %v", index, got, all)
		}
		for range 1000 {
			prefix, from := word(4), word(5)
			var want, got []Write
			for _, w := range all {
				if strings.HasPrefix(w.Key(), prefix) && w.Key() >= from {
					want = append(want, w)
				}
			}
			b := Prefix([]byte(prefix), []byte(from))
			if b.Reverse = r.IntN(2) == 0; b.Reverse {
				slices.Reverse(want)
			}
			it := NewIterator(nil, []*Table{mem}, index, b)
			for ; it.Current().Row != nil; it.Next() {
				got = append(got, *it.Current())
			}
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("prefix %q from %q at %d: got %v, want %v", prefix, from, index, got, want)
			}
		}
	}
}

// A scan that ends early has sorted only its partition and copied only one page.
func TestShortScan(t *testing.T) {
	mem := New(0, 0)
	for n := range 3000 {
		mem.Add(1, []Write{{Row: fmt.Appendf(nil, "rr%04d", n)}})
	}
	for reverse, want := range map[bool]string{false: "rr0000", true: "rr2999"} {
		it := NewIterator(nil, []*Table{mem}, 1, Bounds{Reverse: reverse})
		if got, left := it.Current().Key(), len(it.cursors[0].page); got != want || left > minPage {
			t.Errorf("at %q with %d rows read ahead, want %q", got, left, want)
		}
	}
	if n := mem.partitions[PartitionOf("rr1")].sorted.len(); n > 0 {
		t.Errorf("%d rows of an unread partition are sorted", n)
	}
}

// Scans see their index while the writer and other scans change the tree under them.
func TestScansBesideWriter(t *testing.T) {
	const rows = 1000
	mem := New(0, 0)
	write := func(index uint64, n int) {
		mem.Add(index, []Write{{Row: fmt.Appendf(nil, "row%04d", n), Delete: index > 1}})
	}
	for n := range rows {
		write(1, 5*n)
	}
	var wg sync.WaitGroup
	for _, reverse := range []bool{false, true} {
		wg.Go(func() {
			b, seen := Bounds{Reverse: reverse}, 0
			for it := NewIterator(nil, []*Table{mem}, 1, b); it.Current().Row != nil && !it.Current().Delete; it.Next() {
				seen++
				write(2, seen*37%(5*rows))
				NewIterator(nil, []*Table{mem}, 2, b)
			}
			if seen != rows {
				t.Errorf("reverse %v: %d rows, want %d", reverse, seen, rows)
			}
		})
	}
	wg.Wait()
}

// Abbreviated keys sort like their rows, wherever those differ from the base.
func TestAbbreviatedKeys(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 2))
	for _, shared := range []int{0, 25, maxBase - 3, 2 * maxBase} {
		row := func() string {
			b := bytes.Repeat([]byte{1}, shared+r.IntN(12))
			for i := len(b) - 1; i >= 0 && r.IntN(10) > 0; i-- {
				b[i] = "\x00\x01\xff"[r.IntN(3)]
			}
			return "r" + string(b)
		}
		for range 100 {
			var s Sorted
			s.Set(Write{Row: []byte(row())})
			for range 100 {
				if a, b := row(), row(); s.keyOf(a).less(s.keyOf(b)) != (a < b) {
					t.Fatalf("with base %q, %q and %q are in the wrong order", s.base, a, b)
				}
			}
		}
	}
}
