package store

import (
	"testing"

	"shardkv/internal/tooling/storetest"
)

func TestOnlyAnIdleStoreShrinks(t *testing.T) {
	s, err := Open(Config{Dir: t.TempDir(), ReserveBytes: minReserve, Compress: func() bool { return true }})
	storetest.Check(t, err)
	defer s.Close()
	const rows = 2000
	write := func() {
		flushBatch(t, s, func(b *Batch) {
			for n := range rows {
				b.Put(numberedRow(n), storetest.Text(uint64(n), 1<<10))
			}
		})
	}
	shrinksLater := func() bool {
		if looked := &s.db.Load().looked; !looked.at.IsZero() {
			looked.at = looked.at.Add(-idleAfter)
		}
		before, _ := s.TableBytes()
		storetest.Check(t, s.Shrink(t.Context()))
		after, _ := s.TableBytes()
		return after < before
	}
	write()
	if shrinksLater() {
		t.Error("it shrinks at the first look")
	}
	write()
	if shrinksLater() {
		t.Error("it shrinks beside writes")
	}
	v := s.View()
	defer v.Close()
	read := func() {
		for n := range rows {
			if value, _ := v.Get(numberedRow(n)); string(value) != string(storetest.Text(uint64(n), 1<<10)) {
				t.Fatalf("row %d has changed", n)
			}
		}
	}
	read()
	if shrinksLater() {
		t.Error("it shrinks beside reads that miss the cache")
	}
	if !shrinksLater() {
		t.Error("it does not shrink when it is idle")
	}
	read()
}
