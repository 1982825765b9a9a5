package memtable

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// Rows of any length come once and in order, as the index sees them, and an
// iterator does not start by reading all partitions.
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
			it := NewIterator(nil, []*Table{mem}, index, []byte(prefix), []byte(from))
			c := it.cursors[1]
			if n := len(mem.partitionsIn(c.bounds)); n > 8 && len(c.partitions) < 4 {
				t.Fatalf("of %d partitions all but %d were read at once", n, len(c.partitions))
			}
			for ; it.Current().Row != nil; it.Next() {
				got = append(got, it.Current())
			}
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("prefix %q from %q at %d: got %v, want %v", prefix, from, index, got, want)
			}
		}
	}
}
