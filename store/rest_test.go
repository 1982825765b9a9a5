package store

import (
	"testing"
	"testing/synctest"
	"time"
)

// If this fails, clients wait behind the spills of a move, or spills wait for nobody.
func TestRestOfSpill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		db := s.db.Load()
		if db.restOfSpill(db.newest()) != nil {
			t.Error("the first spill rests")
		}
		if db.restOfSpill(&layer{bytes: db.conf.MemTableBytes}) != nil {
			t.Error("a spill rests that the writer waits for")
		}
		rest, worked := db.restOfSpill(db.newest()), time.Millisecond
		rested := func() time.Duration {
			start := time.Now()
			if err := rest(worked); err != nil {
				t.Fatal(err)
			}
			return time.Since(start)
		}
		if d := rested(); d != 0 {
			t.Errorf("before anybody has written it rests for %v", d)
		}
		bulk(t, s, 1)
		if d := rested(); d < (spillRest-1)*time.Millisecond || d > spillRest*time.Millisecond {
			t.Errorf("beside a writer it rests for %v", d)
		}
		if worked = time.Second; rested() != lull {
			t.Errorf("after a disk that hung it does not rest for %v", lull)
		}
		if d := rested(); d != 0 {
			t.Errorf("alone it rests for %v", d)
		}
		for db.newest().size() < db.conf.MemTableBytes/4 {
			bulk(t, s, 1)
		}
		if d := rested(); d != 0 {
			t.Errorf("while the next layer fills up it rests for %v", d)
		}
		if <-time.After(rareSpill); db.restOfSpill(db.newest()) != nil {
			t.Error("a rare spill rests")
		}
	})
}

// If this fails, other stores, or Close, wait for a merge that takes its time.
func TestRestOfMerge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		db := s.db.Load()
		rest := db.restOfMerge(mergeRest, nil)
		bulk(t, s, 1)
		expectRest := func(when string, times time.Duration) {
			start := time.Now()
			if rest(time.Millisecond); time.Since(start) != times*time.Millisecond {
				t.Errorf("%s it rests for %v after 1 ms", when, time.Since(start))
			}
		}
		expectRest("beside a writer", mergeRest)
		queued.Add(1)
		expectRest("before another merge", awaitedRest)
		queued.Add(-1)
		db.closing.Store(true)
		expectRest("at the end", 0)
	})
}
