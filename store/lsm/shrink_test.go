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
	check(t, f.Shrink(ctx, 0, func() bool { cancel(); return true }))
	f.expectCodecs(sstable.Snappy)
	if files, _ := filepath.Glob(filepath.Join(f.conf.Dir, "*.sst")); len(files) != 2 || f.conf.Latch.Err() != nil {
		t.Errorf("an interrupted shrink leaves %d files, and the error %v", len(files), f.conf.Latch.Err())
	}
	f.expectRows()
}
