package store

import (
	"runtime"
	"testing"
)

// If this fails, a node lets garbage grow for each of its groups by what their stores hold
// without using it.
func TestEmptyStoreIsSmall(t *testing.T) {
	const stores, most = 8, 2 << 20
	inUse := func() int64 {
		runtime.GC()
		runtime.GC() // pools are emptied by two
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := inUse()
	var all []*Store
	for range stores {
		all = append(all, open(t, t.TempDir()))
	}
	if each := (inUse() - before) / stores; each > most {
		t.Errorf("an empty store holds %d bytes, want at most %d", each, most)
	}
	runtime.KeepAlive(all)
}
