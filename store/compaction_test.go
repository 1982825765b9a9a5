package store

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dgraph-io/badger/v4/fb"

	"shardkv/internal/durable"
)

// TestBadgerVersion: internals.go mirrors what this version of Badger does not export.
func TestBadgerVersion(t *testing.T) {
	mod, err := os.ReadFile("../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(mod), "github.com/dgraph-io/badger/v4 v4.9.6\n") {
		t.Error("Badger has changed: compare the signatures and types of internals.go with it, and then this test")
	}
}

// TestMerges: more tables than level 0 takes are merged as they come, without anybody
// who looks for work in between.
func TestMerges(t *testing.T) {
	s := open(t, t.TempDir())
	db := s.db.Load()
	db.conf.MemTableBytes = 1 << 20 // with the least that may be set the test took a hundred seconds
	const rows = 2 * (levelZeroStall + 1)
	for i := uint64(1); i <= rows; i++ {
		b := s.Begin()
		b.Put(fmt.Appendf(nil, "r%05d", i), noise(i, 512<<10))
		if err := b.Commit(testMeta(i)); err != nil {
			t.Fatal(err)
		}
	}
	spill(t, s)
	await(t, "level 0 is merged", func() bool { return db.bdb.Levels()[0].NumTables < levelZeroTables+levelZeroJitter })
	var running bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&running, 2); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(running.String(), "levelsController).runCompactor(") {
		t.Error("Badger's own compactors run")
	}
	v := s.View()
	defer v.Close()
	for i := uint64(1); i <= rows; i++ {
		if got, ok := v.Get(fmt.Appendf(nil, "r%05d", i)); !ok || !bytes.Equal(got, noise(i, 512<<10)) {
			t.Fatalf("row %d is lost: %v", i, v.Err())
		}
	}
}

// If this fails, stores that get their tables in step, as replicas do, all merge at once.
func TestMergesAreOutOfStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, tmpfs(t, 1<<30))
		const merges = 16 // by chance all are alike once in 10^12 runs
		var sizes []int
		for index, tables := uint64(1), 0; len(sizes) < merges; index++ {
			addSmallTable(t, s, index)
			if tables++; len(s.db.Load().levels[0].list()) == 0 {
				sizes, tables = append(sizes, tables), 0
			} else if tables >= levelZeroTables+levelZeroJitter {
				t.Fatalf("%d tables are not merged", tables)
			}
		}
		if least := slices.Min(sizes); least == slices.Max(sizes) || least < levelZeroTables-levelZeroJitter {
			t.Errorf("merges of %v tables", sizes)
		}
	})
}

// If this fails, a restart merges tables that needed no merge before it, while clients wait for the boot.
func TestOpenMakesNoMergeDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, tmpfs(t, 1<<30))
		const tables = levelZeroTables + levelZeroJitter - 1
		c := &s.db.Load().compaction
		c.mu.Lock()
		c.mergeAt = tables + 1
		c.mu.Unlock()
		for index := range uint64(tables) {
			addSmallTable(t, s, index+1)
		}
		for range 16 { // a free draw leaves them alone once in seven times
			s = reopen(t, s)
			<-time.After(time.Second)
			if n := len(s.db.Load().levels[0].list()); n != tables {
				t.Fatalf("%d tables of %d are left", n, tables)
			}
		}
		addSmallTable(t, s, tables+1)
		if n := len(s.db.Load().levels[0].list()); n != 0 {
			t.Errorf("%d tables are not merged", n)
		}
	})
}

// If this fails, a store that was killed with a crowded level 0 panics when it is opened, or
// lets that grow.
func TestDrawMergeAt(t *testing.T) {
	const most = levelZeroTables + levelZeroJitter
	for above, least := range map[int]int{0: levelZeroTables - levelZeroJitter, most - 2: most - 1, most: most, levelZeroStall: most} {
		for range 100 {
			var c compaction
			if c.drawMergeAt(above); c.mergeAt < least || c.mergeAt > most {
				t.Fatalf("with %d tables a merge is due at %d, want %d … %d", above, c.mergeAt, least, most)
			}
		}
	}
}

// addSmallTable adds one to level 0, and leaves time, in a bubble, for the merge that it makes due.
func addSmallTable(t *testing.T, s *Store, index uint64) {
	t.Helper()
	b := s.Begin()
	b.Put([]byte("row"), nil)
	if err := b.Commit(testMeta(index)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	<-time.After(time.Second)
}

// TestManySmallTables: checkpoints of a few rows each go on however many there are, and
// end with an error, not never, while the disk is too full for merging them.
func TestManySmallTables(t *testing.T) {
	dir := tmpfs(t, 64<<20)
	conf := config(filepath.Join(dir, "rows"))
	s, err := Open(conf)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { s.Close() }()
	checkpoint := func() error {
		index := s.Meta().Index
		apply(t, s, index, index+1, every(1))
		_, err := s.Checkpoint()
		return err
	}
	for range 5 * levelZeroStall {
		if err := checkpoint(); err != nil {
			t.Fatal(err)
		}
	}
	ballast := filepath.Join(dir, "ballast")
	free, _, err := durable.Space(dir)
	if err == nil {
		err = os.WriteFile(ballast, make([]byte, free-mergeMargin/2), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	for n := 0; err == nil; n++ {
		if n > levelZeroStall {
			t.Fatal("tables are merged without room")
		}
		if err = checkpoint(); err != nil && !errors.Is(err, ErrFull) {
			t.Fatal(err)
		}
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	await(t, "checkpoints go on with room", func() bool { _, err := s.Checkpoint(); return err == nil })
	index := s.Meta().Index
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if s, err = Open(conf); err != nil {
		t.Fatal(err)
	}
	expect(t, s, index)
}

// TestMergeFails: a merge that cannot write its tables loses nothing.
func TestMergeFails(t *testing.T) {
	s := open(t, t.TempDir())
	db := s.db.Load()
	apply(t, s, 0, 100, every(3))
	if _, err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	for id := range reserveFileID(controllerOf(db.bdb)) + 3 { // the name that the merge will choose is taken
		f, err := os.OpenFile(tablePath(db.dir, id), os.O_CREATE, 0o600)
		if err == nil {
			err = f.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := db.compaction.flatten(t.Context()); !errors.Is(err, fs.ErrExist) {
		t.Fatalf("merge: %v, want that a file exists", err)
	}
	if s.Err() == nil {
		t.Error("the store goes on")
	}
	expect(t, reopen(t, s), 100)
}

// TestShortTable: Badger ends a table at a block whose checksum has an impossible length,
// without a word of it. A merge does not go on with the rest.
func TestShortTable(t *testing.T) {
	s := open(t, t.TempDir())
	apply(t, s, 0, 300, every(300))
	spill(t, s)
	path := glob(t, s.db.Load().dir, "*.sst")
	_, index := openTable(t, path)
	var block fb.BlockOffset
	if !index.Offsets(&block, 2) {
		t.Fatal("fewer than three blocks")
	}
	damageFile(t, path, flip(int64(block.Offset()+block.Len()-4)))
	if err := s.db.Load().compact(t.Context()); !errors.Is(err, ErrDamaged) || !errors.Is(s.Err(), ErrDamaged) {
		t.Errorf("merge: %v, the store: %v; want ErrDamaged", err, s.Err())
	}
}

// If this fails, a store that has shrunk writes every row once more than it has to, for ever.
func TestSurplusLevelsAreEmptied(t *testing.T) {
	s := open(t, t.TempDir())
	db := s.db.Load()
	apply(t, s, 0, 100, every(3))
	spill(t, s)
	if err := db.compaction.now(t.Context(), func() *merge { return db.newMerge(0, 2, db.levels[0].list()...) }); err != nil {
		t.Fatal(err)
	}
	db.compaction.wake()
	await(t, "the table is above the lowest level", func() bool { return len(db.levels[len(db.levels)-2].list()) == 1 })
	expect(t, s, 100)
}
