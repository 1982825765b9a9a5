package store

import (
	"testing"

	"shardkv/internal/base/fairshare"
)

func TestMemtableKeepsToItsShare(t *testing.T) {
	const pool, stores = 8 << 20, 4
	pools := fairshare.New(fairshare.Sizes{Memtables: pool})
	c := config(t.TempDir())
	c.MemTables = pools.Memtables
	s, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	bulk(t, s, 1)
	batch := s.db.Load().active().Size()
	for range stores {
		pools.Join()
	}
	for range pool / batch {
		bulk(t, s, 1)
		if size := s.db.Load().active().Size(); size > pool/stores/2+batch {
			t.Fatalf("the memtable has %d bytes", size)
		}
	}
	expectBulk(t, s, s.Meta().Index)
}
