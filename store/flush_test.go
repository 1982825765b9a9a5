package store

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"shardkv/store/lsm"
)

// If this fails, clients wait for a level 0 that is being merged until their time
// is up, all at once, or are slowed down though nothing is in the way.
func TestPace(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	defer s.Close()
	const entry = 64 << 10
	index := uint64(0)
	fill := func(bytes int64) {
		for ; s.db.Load().active().Size() < bytes; index++ {
			b := s.Begin()
			b.Put(testRow(int(index)), make([]byte, entry))
			if err := b.Commit(testMeta(index + 1)); err != nil {
				t.Fatal(err)
			}
		}
	}
	fill(MinMemTable * 3 / 4)
	if d := s.Pace(entry); d != 0 {
		t.Errorf("nothing is on its way into Badger, yet a wait of %v", d)
	}
	db := s.db.Load()
	db.flushing.Lock() // as while Badger keeps a flush waiting
	db.writing.Lock()
	before, m := db.rotate()
	db.writing.Unlock()
	fill(MinMemTable / 4)
	if d := s.Pace(entry); d != 0 {
		t.Errorf("a wait of %v with a quarter of the memtable full", d)
	}
	fill(MinMemTable * 5 / 8)
	soon := s.Pace(entry)
	fill(MinMemTable - entry)
	if late := s.Pace(entry); soon <= 0 || late <= soon || late > longestPace {
		t.Errorf("waits of %v, and of %v before the memtable is full", soon, late)
	}
	if err := db.writeTable(before, m); err != nil {
		t.Fatal(err)
	}
	db.flushing.Unlock()
	if d := s.Pace(entry); d != 0 {
		t.Errorf("a wait of %v though Badger has gone on", d)
	}
}

// If this fails, clients wait behind the flushes of a move, or flushes wait for nobody.
func TestFlushThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		db := s.db.Load()
		if db.flushThrottle(0) != nil {
			t.Error("the first flush pauses")
		}
		if db.flushThrottle(db.conf.MemTableBytes) != nil {
			t.Error("a flush pauses that the writer waits for")
		}
		pause, worked := db.flushThrottle(0), time.Millisecond
		paused := func() time.Duration {
			start := time.Now()
			if err := pause(worked); err != nil {
				t.Fatal(err)
			}
			return time.Since(start)
		}
		if d := paused(); d != 0 {
			t.Errorf("before anybody has written it pauses for %v", d)
		}
		bulk(t, s, 1)
		if d := paused(); d < (flushPause-1)*time.Millisecond || d > flushPause*time.Millisecond {
			t.Errorf("beside a writer it pauses for %v", d)
		}
		if worked = time.Second; paused() != lsm.MaxPause {
			t.Errorf("after a disk that hung it does not pause for %v", lsm.MaxPause)
		}
		if d := paused(); d != 0 {
			t.Errorf("alone it pauses for %v", d)
		}
		for db.active().Size() < db.conf.MemTableBytes/4 {
			bulk(t, s, 1)
		}
		if d := paused(); d != 0 {
			t.Errorf("while the next memtable fills up it pauses for %v", d)
		}
		if <-time.After(rareFlush); db.flushThrottle(0) != nil {
			t.Error("a rare flush pauses")
		}
	})
}

// TestMemtableBound: without checkpoints the writer brings rows into Badger itself,
// so memory stays bounded.
func TestMemtableBound(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	db := s.db.Load()
	most := int64(0)
	for i := uint64(1); i <= 60; i++ {
		b := s.Begin()
		b.Put(fmt.Appendf(nil, "r%03d", i), noise(i, 1<<20-1))
		if err := b.Commit(testMeta(i)); err != nil {
			t.Fatal(err)
		}
		most = max(most, db.active().Size())
	}
	if most >= MinMemTable+2<<20 || flushedIndex(t, s) == 0 {
		t.Errorf("a memtable grew to %d bytes, Badger is at version %d", most, flushedIndex(t, s))
	}
	if m := s.recordedIndex(); m != 0 {
		t.Errorf("a checkpoint was made at %d", m)
	}
	v := s.View()
	defer v.Close()
	if n := len(rowsOf(t, v)); n != 60 {
		t.Errorf("%d rows, want 60", n)
	}
}

// If this fails, a store holds twice the memory: a memtable stays after it has become a table.
func TestFlushedMemtableIsFreed(t *testing.T) {
	s := open(t, t.TempDir())
	apply(t, s, 0, 100, every(3))
	l := weak.Make(s.db.Load().active())
	flush(t, s)
	if runtime.GC(); l.Value() != nil {
		t.Error("the memtable is still in memory")
	}
}
