package lsm

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dgraph-io/badger/v4/table"
)

// More tables than level 0 takes are compacted as they come.
func TestCompactsWhenWoken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := open(t, t.TempDir())
		for range L0Stall + 1 {
			f.flushKiB(1024)
		}
		if synctest.Wait(); len(f.tables(0)) >= l0Trigger+l0Jitter {
			t.Errorf("level 0 has %d tables", len(f.tables(0)))
		}
		f.expectRows()
	})
}

// Trees that flush in step, as replicas do, must not all compact at once.
func TestTriggerVaries(t *testing.T) {
	f := open(t, t.TempDir())
	var sizes []int
	for tables := 1; len(sizes) < 16; tables++ { // by chance all are alike once in 10^12 runs
		f.flush()
		if f.settle(); len(f.tables(0)) == 0 {
			sizes, tables = append(sizes, tables), 0
		} else if tables >= l0Trigger+l0Jitter {
			t.Fatalf("%d tables are not compacted", tables)
		}
	}
	if least := slices.Min(sizes); least == slices.Max(sizes) || least < l0Trigger-l0Jitter {
		t.Errorf("compactions of %v tables", sizes)
	}
}

// A restart must not start a compaction while clients wait for it.
func TestOpenMakesNothingDue(t *testing.T) {
	f := open(t, t.TempDir())
	const tables = l0Trigger + l0Jitter - 1
	f.setTrigger(tables + 1)
	for range tables {
		f.flush()
	}
	for range 16 { // a free draw leaves them alone once in seven times
		f.reopen(f.conf.Dir)
		if f.settle(); len(f.tables(0)) != tables {
			t.Fatalf("%d tables of %d are left", len(f.tables(0)), tables)
		}
	}
	f.flush()
	if f.settle(); len(f.tables(0)) != 0 {
		t.Errorf("%d tables are not compacted", len(f.tables(0)))
	}
}

func TestDrawTrigger(t *testing.T) {
	const most = l0Trigger + l0Jitter
	for above, least := range map[int]int{0: l0Trigger - l0Jitter, most - 2: most - 1, most: most, L0Stall: most} {
		for range 100 {
			if n := drawTrigger(above); n < least || n > most {
				t.Fatalf("with %d tables the trigger is %d, want %d to %d", above, n, least, most)
			}
		}
	}
}

func TestFailedCompactionLosesNothing(t *testing.T) {
	f := open(t, t.TempDir())
	f.flushKiB(40)
	check(t, os.WriteFile(table.NewFilename(f.tables(0)[0].ID()+1, f.conf.Dir), nil, 0o600))
	if err := f.CompactTombstones(t.Context()); !errors.Is(err, fs.ErrExist) || f.conf.Latch.Err() == nil {
		t.Fatalf("got %v and the latch has %v, want that the output exists", err, f.conf.Latch.Err())
	}
	f.reopen(f.conf.Dir)
	f.expectRows()
}

// Otherwise a tree that has shrunk rewrites every row once too often, forever.
func TestSurplusLevelsAreEmptied(t *testing.T) {
	f := open(t, t.TempDir())
	f.flushKiB(40)
	f.compactL0Into(2)
	if f.settle(); len(f.tables(f.bottom()-1)) != 1 {
		t.Error("the table is not just above the bottom")
	}
	f.expectRows()
}

// Neither other trees nor Close wait for a compaction that takes its time.
func TestCompactionThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := open(t, t.TempDir())
		throttle := f.compactionThrottle(routinePause, nil)
		NoteCommit()
		expectPause := func(when string, factor time.Duration) {
			start := time.Now()
			if throttle(time.Millisecond); time.Since(start) != factor*time.Millisecond {
				t.Errorf("%s it pauses for %v after 1 ms", when, time.Since(start))
			}
		}
		expectPause("beside a writer", routinePause)
		queued.Add(1)
		expectPause("before another compaction", urgentPause)
		queued.Add(-1)
		f.BeginClose()
		expectPause("while closing", 0)
	})
}
