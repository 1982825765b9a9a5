package store

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// spareFiles returns those that are on the disk.
func spareFiles(t *testing.T, s *Store) (list []os.FileInfo) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(s.db.Load().dir, "*"+spareSuffix))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			list = append(list, info)
		}
	}
	return list
}

// checkpointBulk makes a table of so many batches.
func checkpointBulk(t *testing.T, s *Store, batches int) {
	t.Helper()
	bulk(t, s, batches)
	if _, err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
}

// merged returns a store on a disk of a size that has just merged level 0, in a synctest bubble.
func merged(t *testing.T, disk int64) *Store {
	t.Helper()
	s := open(t, tmpfs(t, disk))
	fillLevelZero(t, s)
	return s
}

// mergeAtUsual has the next merge of level 0 come at levelZeroTables.
func mergeAtUsual(s *Store) {
	c := &s.db.Load().compaction
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mergeAt = levelZeroTables
}

// fillLevelZero makes levelZeroTables tables and waits for their merge, in a synctest bubble.
func fillLevelZero(t *testing.T, s *Store) {
	t.Helper()
	mergeAtUsual(s)
	for range levelZeroTables {
		checkpointBulk(t, s, 3)
	}
	<-time.After(time.Second)
	if n := len(s.db.Load().levels[0].list()); n != 0 {
		t.Fatalf("level 0 has %d tables", n)
	}
}

// If this fails, a table has the end of an older one, or every table costs the disk new blocks.
func TestSparesAreWrittenOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := merged(t, 2*spareRoom)
		spares := spareFiles(t, s)
		for _, batches := range []int{2, 4} { // shorter than a spare, and longer
			checkpointBulk(t, s, batches)
			tables := s.db.Load().levels[0].list()
			newest, err := os.Stat(tables[len(tables)-1].Filename())
			if err != nil || !slices.ContainsFunc(spares, func(f os.FileInfo) bool { return os.SameFile(f, newest) }) {
				t.Errorf("a table of %d batches is in none of %d spares: %v", batches, len(spares), err)
			}
		}
		index := s.Meta().Index
		expectBulk(t, s, index)
		s = reopen(t, s)
		expectBulk(t, s, index)
		if n := len(spareFiles(t, s)); n != 0 {
			t.Errorf("%d spares after a start", n)
		}
	})
}

// If this fails, a store that is quiet, or short of space, keeps files that hold nothing.
func TestSparesGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if n := len(spareFiles(t, merged(t, spareRoom))); n != 0 {
			t.Errorf("%d spares on a small disk", n)
		}
		s := merged(t, 2*spareRoom)
		if err := s.Reclaim(t.Context(), true); err != nil || len(spareFiles(t, s)) != 0 {
			t.Errorf("%d spares on a disk that is short of space: %v", len(spareFiles(t, s)), err)
		}
		s = merged(t, 2*spareRoom)
		s.db.Load().owe(worthwhile)
		if err := s.Reclaim(t.Context(), false); err != nil || len(spareFiles(t, s)) != 0 {
			t.Errorf("%d spares after rows have left: %v", len(spareFiles(t, s)), err)
		}
		s = merged(t, 2*spareRoom)
		fillLevelZero(t, s) // this merge replaces tables of a lower level too
		lower := len(spareFiles(t, s)) - levelZeroTables
		<-time.After(spareLife + staleRetry)
		if n := len(spareFiles(t, s)); lower <= 0 || n != levelZeroTables {
			t.Errorf("%d spares of %d stay for spills, want %d of more", n, lower+levelZeroTables, levelZeroTables)
		}
		<-time.After(spillLife - spareLife)
		if n := len(spareFiles(t, s)); n != 0 {
			t.Errorf("%d spares in the end", n)
		}
	})
}
