package lsm

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"testing"

	"shardkv/internal/tooling/storetest"
	"shardkv/store/memtable"
	"shardkv/store/sstable"
)

func always() bool { return true }

// during returns an idle function that calls do once, in the middle of a step.
func during(do func()) func() bool {
	calls := 0
	return func() bool {
		if calls++; calls == 3 {
			do()
		}
		return true
	}
}

// flushText adds a table of about so many KiB that compress, spread over the same range each time.
func (f *fixture) flushText(kib int) {
	var writes []memtable.Write
	for n := range kib {
		writes = append(writes, memtable.Write{Row: fmt.Appendf(nil, "r%04d.%04d", 9999*n/kib, f.index), Value: storetest.Text(f.index<<16+uint64(n), 1<<10)})
	}
	f.flush(writes...)
}

func (f *fixture) tableIDs() (ids []uint64) {
	for _, t := range slices.Concat(f.allTables()...) {
		ids = append(ids, t.ID())
	}
	return ids
}

// shrink reports whether any table has changed.
func (f *fixture) shrink(ctx context.Context, spare int64) bool {
	before := f.tableIDs()
	check(f.t, f.Shrink(ctx, spare, always))
	return !slices.Equal(before, f.tableIDs())
}

func TestShrinkRewritesEveryLevelOnce(t *testing.T) {
	f := open(t, t.TempDir())
	f.flushText(2048)
	f.compactL0Into(f.bottom())
	f.flush(memtable.Write{Row: []byte("r0000.0000"), Delete: true})
	f.flushText(2048)
	f.expectCodecs(sstable.Snappy)
	before, _ := f.Bytes()
	f.shrink(t.Context(), 0)
	f.expectCodecs(sstable.Zstd)
	if after, _ := f.Bytes(); after > before*9/10 || f.RecycledBytes() > 0 {
		t.Errorf("%d bytes have become %d, and %d wait for reuse", before, after, f.RecycledBytes())
	}
	if f.shrink(t.Context(), 0) {
		t.Error("a second call rewrites tables")
	}
	f.reopen(f.conf.Dir)
	f.expectRows()
}

func TestShrinkKeepsTombstonesAboveTheBottom(t *testing.T) {
	f := open(t, t.TempDir())
	f.flushText(8)
	f.compactL0Into(f.bottom())
	f.flush(memtable.Write{Row: []byte("r0000.0000"), Delete: true})
	f.flushText(2048)
	f.compactL0Into(f.bottom() - 1)
	f.shrink(t.Context(), 0)
	if middle := f.tables(f.bottom() - 1); !nearlyAllZstd(middle) {
		t.Errorf("the %d tables of the middle level are not in zstd", len(middle))
	}
	f.expectRows()
}

func TestTrickleDoesNotRepeatAShrink(t *testing.T) {
	f := open(t, t.TempDir())
	f.flushText(8192)
	f.shrink(t.Context(), 0)
	for range 2 * (l0Trigger + l0Jitter) {
		f.flushText(32)
		f.settle()
		if f.shrink(t.Context(), 0) {
			t.Fatalf("flush %d has caused a shrink", f.index)
		}
	}
	if bottom := f.tables(f.bottom()); !nearlyAllZstd(bottom) || bottom[0].MaxVersion() == 1 {
		t.Error("the compactions of level 0 have not run, or have undone the shrink")
	}
	f.expectRows()
}

func TestShrinkLeavesTablesAlone(t *testing.T) {
	f := open(t, t.TempDir())
	f.flushKiB(2048)
	if f.shrink(t.Context(), 0) {
		t.Error("noise is rewritten")
	}
	f.flushText(2048)
	if f.shrink(t.Context(), math.MaxInt64/2) {
		t.Error("tables are rewritten on a short disk")
	}
	f.plain.Store(true)
	if f.shrink(t.Context(), 0) {
		t.Error("tables are rewritten without compression")
	}
	f.plain.Store(false)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	check(t, f.Shrink(ctx, 0, during(cancel)))
	f.expectCodecs(sstable.Snappy)
	if files, _ := filepath.Glob(filepath.Join(f.conf.Dir, "*.sst")); len(files) != 2 || f.conf.Latch.Err() != nil {
		t.Errorf("an interrupted shrink leaves %d files, and the error %v", len(files), f.conf.Latch.Err())
	}
	f.expectRows()
}

func TestShrinkGivesWay(t *testing.T) {
	for name, begin := range map[string]func(f *fixture) (idle func() bool){
		"all slots are taken": func(f *fixture) func() bool {
			for range cap(slots) {
				slots <- struct{}{}
				f.t.Cleanup(func() { <-slots })
			}
			return always
		},
		"another tree waits": func(f *fixture) func() bool {
			return during(func() {
				queued.Add(1)
				f.t.Cleanup(func() { queued.Add(-1) })
			})
		},
		"its own compaction is due": func(f *fixture) func() bool {
			f.setTrigger(2)
			return during(func() { f.flushText(1) })
		},
		"clients return": func(*fixture) func() bool {
			idle := true
			step := during(func() { idle = false })
			return func() bool { return step() && idle }
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := open(t, t.TempDir())
			f.flushText(4096)
			check(t, f.Shrink(t.Context(), 0, begin(f)))
			f.expectCodecs(sstable.Snappy)
			if begun := name != "all slots are taken"; begun == f.scheduler.shrinkAt.IsZero() {
				t.Errorf("the next try is at %v", f.scheduler.shrinkAt)
			}
			f.expectRows()
		})
	}
}
