package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync/atomic"
	"testing"

	"shardkv/internal/tooling/storetest"
	"shardkv/store/fault"
	"shardkv/store/memtable"
	"shardkv/store/sstable"
)

var check, noise = storetest.Check, storetest.Noise

const cacheBytes = 1 << 20

// fixture is a tree and the rows that it should hold.
type fixture struct {
	*Tree
	t       testing.TB
	index   uint64
	rows    map[string][]byte
	discard atomic.Uint64
	plain   atomic.Bool // compression is off
	keepAll bool        // discard stays 0
}

func open(t testing.TB, dir string) *fixture {
	f := &fixture{t: t, rows: map[string][]byte{}}
	f.openIn(dir)
	t.Cleanup(func() { f.Close() })
	return f
}

func (f *fixture) openIn(dir string) { check(f.t, f.tryOpen(dir)) }

func (f *fixture) tryOpen(dir string) error {
	log := slog.New(slog.DiscardHandler)
	tree, err := Open(Config{
		Dir: dir, Log: log, Latch: fault.NewLatch(dir, log), Discard: f.discard.Load, Dropped: func(int64) {},
		Cache: sstable.NewCache(cacheBytes), Compress: func() bool { return !f.plain.Load() },
	})
	if err == nil {
		f.Tree = tree
	}
	return err
}

// reopen continues in dir, which has the tree's files.
func (f *fixture) reopen(dir string) {
	sum, err := SyncManifest(dir)
	check(f.t, errors.Join(err, f.Close(), verify(dir, sum)))
	f.openIn(dir)
}

// flush adds a table to level 0 at the next index.
func (f *fixture) flush(writes ...memtable.Write) {
	f.index++
	mem := memtable.New(0, 0)
	mem.Add(f.index, writes)
	for _, w := range writes {
		if f.rows[w.Key()] = w.Value; w.Delete {
			delete(f.rows, w.Key())
		}
	}
	check(f.t, f.WaitForL0())
	check(f.t, f.Flush(f.index, memtable.Write{Row: leastRow}, mem, nil))
	if !f.keepAll {
		f.discard.Store(f.index)
	}
	f.Wake()
}

// flushKiB adds a table of about that size.
func (f *fixture) flushKiB(size int) {
	var writes []memtable.Write
	for n := range size / 4 {
		writes = append(writes, memtable.Write{Row: fmt.Appendf(nil, "r%04d.%04d", f.index, n), Value: noise(f.index, 4<<10)})
	}
	f.flush(writes...)
}

// settle runs the compactions that are due.
func (f *fixture) settle() {
	for f.scheduler.step() {
	}
}

func (f *fixture) setTrigger(tables int) {
	f.scheduler.mu.Lock()
	defer f.scheduler.mu.Unlock()
	f.scheduler.trigger = tables
}

func (f *fixture) compactL0Into(level int) {
	check(f.t, f.scheduler.runManual(f.t.Context(), func() *compaction { return f.newCompaction(0, level, f.tables(0)...) }))
}

// each calls fn for the live rows of a scan.
func (f *fixture) each(index uint64, prefix, from []byte, fn func(w memtable.Write)) {
	var rows []memtable.Write
	check(f.t, f.Scan(index, memtable.Prefix(prefix, from), func(it *Iterator) error {
		for ; ; it.Next() {
			w, err := it.Current()
			if w.Row == nil {
				return err
			}
			if !w.Delete {
				rows = append(rows, memtable.Write{Row: bytes.Clone(w.Row), Value: bytes.Clone(w.Value)})
			}
		}
	}))
	for _, w := range rows {
		fn(w)
	}
}

// expectRows compares lookups and a scan with what was flushed.
func (f *fixture) expectRows() {
	f.t.Helper()
	scanned := map[string][]byte{}
	f.each(f.index, nil, []byte{1}, func(w memtable.Write) { scanned[w.Key()] = w.Value })
	if !maps.EqualFunc(scanned, f.rows, bytes.Equal) {
		f.t.Errorf("a scan finds %d rows that are not the %d flushed", len(scanned), len(f.rows))
	}
	for row, want := range f.rows {
		if got, ok, err := f.Get([]byte(row), f.index); !ok || !bytes.Equal(got, want) {
			f.t.Fatalf("row %q is lost: %v", row, err)
		}
	}
}
