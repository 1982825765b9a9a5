package group

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/store"
)

// TestDamagedTableIsMetSoon: a replica with a bad block that nobody reads ends
// soon after it opens, long before a first comparison, and a whole one says that
// it is.
func TestDamagedTableIsMetSoon(t *testing.T) {
	t.Parallel()
	w, scrubs := newWorld(t, "a"), new(atomic.Int64)
	w.scrubbed = func() { scrubs.Add(1) }
	w.openAll(1)
	w.config(all(1)...)
	value := make([]byte, 20<<10)
	rnd := rand.NewChaCha8([32]byte{})
	for i := range 100 {
		_, _ = rnd.Read(value) // never fails
		w.do(1, 1, "SET", fmt.Sprint("k", i), string(value))
	}
	w.await("a round that found nothing", func() bool { return scrubs.Load() > 0 })
	g := w.leader(1)
	w.down(g)
	tables, err := filepath.Glob(filepath.Join(g.cfg.Dir, RowsDir, "*", "*.sst"))
	must(t, err)
	if len(tables) == 0 {
		t.Fatal("no tables")
	}
	for _, path := range tables {
		b, err := os.ReadFile(path)
		must(t, err)
		b[len(b)/2] ^= 0x10 // a value
		must(t, os.WriteFile(path, b, 0o600))
	}
	before := scrubs.Load()
	g = w.open(1, w.nodes[0])
	select {
	case err := <-g.Failed():
		if !errors.Is(err, store.ErrDamaged) {
			t.Fatalf("it ended with %v", err)
		}
	case <-time.After(time.Minute / 2): // then it might be a comparison
		t.Fatal("a damaged table is not met")
	}
	if scrubs.Load() != before {
		t.Error("a damaged replica counts as whole")
	}
}
