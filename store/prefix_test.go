package store

import (
	"fmt"
	"slices"
	"testing"
)

func collectionRow(collection int, sub string) []byte {
	return fmt.Appendf(nil, "e%016d%s", collection, sub)
}

// flushBatch gives a batch its own level 0 table.
func flushBatch(t *testing.T, s *Store, write func(*Batch)) {
	batch := s.Begin()
	write(batch)
	if err := batch.Commit(Meta{Index: s.Meta().Index + 1}); err != nil {
		t.Fatal(err)
	}
	flush(t, s)
}

func TestScansSkipOnlyTablesWithoutTheirPrefix(t *testing.T) {
	s := open(t, t.TempDir())
	flushBatch(t, s, func(b *Batch) {
		b.Put(collectionRow(5, "a"), []byte("deleted"))
		b.Put(collectionRow(5, "b"), []byte("kept"))
	})
	flushBatch(t, s, func(b *Batch) { b.Delete(collectionRow(5, "a")) })
	scan := func(last int) (values []string) {
		v := s.View()
		defer v.Close()
		v.ScanRange(collectionRow(5, ""), collectionRow(last, "z"), false, func(_, value []byte) bool {
			values = append(values, string(value))
			return true
		})
		return values
	}
	before := testing.AllocsPerRun(100, func() { scan(5) })
	for range 4 {
		flushBatch(t, s, func(b *Batch) { b.Put(collectionRow(6, "a"), []byte("next")) })
	}
	if after := testing.AllocsPerRun(100, func() { scan(5) }); after > before+3 {
		t.Errorf("the tables of another collection raise a scan's allocations from %v to %v", before, after)
	}
	if one, both := scan(5), scan(6); !slices.Equal(one, []string{"kept"}) || !slices.Equal(both, []string{"kept", "next"}) {
		t.Errorf("one collection has %q, and both have %q", one, both)
	}
}

func TestDeletesCountTheSameAfterAScan(t *testing.T) {
	s := open(t, t.TempDir())
	stored, fresh := collectionRow(1, "a"), collectionRow(1, "b")
	flushBatch(t, s, func(b *Batch) { b.Put(stored, noise(1, 100)) })
	erased := func(prefix string) int64 {
		b := s.Begin()
		defer b.Discard()
		b.Put(fresh, noise(2, 50))
		b.Scan([]byte(prefix), nil, func(_, _ []byte) bool { return true })
		b.Delete(stored)
		b.Delete(fresh)
		return b.erased
	}
	if scanned, lookedUp := erased("e"), erased("f"); scanned != lookedUp || scanned == 0 {
		t.Errorf("%d bytes are erased after a scan, and %d without", scanned, lookedUp)
	}
}
