package store

import (
	"bytes"
	"fmt"
	"testing"
)

// If this fails, a lookup misses rows at the edge of a fence or of a table, or among rows that
// are longer or shorter than their fences.
func TestFences(t *testing.T) {
	const rows, each = 3000, 500
	forms := []string{"a%d", "b\x00%06d\x00", "c, the same for more than a fence: %06d"}
	s := open(t, t.TempDir())
	index := uint64(0)
	for _, form := range forms {
		for from := 0; from < rows; from += each {
			b := s.Begin()
			for n := from; n < from+each; n += 2 {
				b.Put(fmt.Appendf(nil, form, n), noise(uint64(n), 2*blockBytes))
			}
			index++
			if err := b.Commit(testMeta(index)); err != nil {
				t.Fatal(err)
			}
		}
	}
	look := func(where string) {
		v := s.View()
		defer v.Close()
		for _, form := range forms {
			for n := range rows + 1 {
				got, ok := v.Get(fmt.Appendf(nil, form, n))
				if there := n%2 == 0 && n < rows; ok != there || ok && !bytes.Equal(got, noise(uint64(n), 2*blockBytes)) {
					t.Fatalf("%s: row %q: %d bytes, %v, %v", where, fmt.Sprintf(form, n), len(got), ok, v.Err())
				}
			}
		}
	}
	spill(t, s)
	look("level 0")
	if err := s.db.Load().compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n := len(lowestTables(s)); n < 3 {
		t.Fatalf("%d tables: no two end behind one fence", n)
	}
	look("merged")
}
