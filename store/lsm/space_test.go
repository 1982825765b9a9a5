//go:build root

package lsm

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/storetest"
	"shardkv/store/sstable"
)

func (f *fixture) recycledFiles() (list []os.FileInfo) {
	paths, err := filepath.Glob(filepath.Join(f.conf.Dir, "*"+sstable.RecycledSuffix))
	check(f.t, err)
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			list = append(list, info)
		}
	}
	return list
}

// fillL0 flushes l0Trigger tables and waits, in a bubble, for their compaction.
func (f *fixture) fillL0() *fixture {
	f.setTrigger(l0Trigger)
	for range l0Trigger {
		f.flushKiB(768)
	}
	if <-time.After(time.Second); len(f.tables(0)) != 0 {
		f.t.Fatalf("level 0 has %d tables", len(f.tables(0)))
	}
	return f
}

// New tables reuse files, and keep nothing of their old content.
func TestFilesAreRecycled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := open(t, storetest.Tmpfs(t, 2*sstable.RecycleFree)).fillL0()
		old := f.recycledFiles()
		for i, size := range []int{512, 1024} { // shorter than those, and longer
			f.flushKiB(size)
			newest, err := os.Stat(f.tables(0)[i].Filename())
			if err != nil || !slices.ContainsFunc(old, func(o os.FileInfo) bool { return os.SameFile(o, newest) }) {
				t.Errorf("a table of %d KiB is in none of %d recycled files: %v", size, len(old), err)
			}
		}
		f.expectRows()
		f.reopen(f.conf.Dir)
		f.expectRows()
		if n := len(f.recycledFiles()); n != 0 {
			t.Errorf("%d recycled files after a start", n)
		}
	})
}

// A tree that is quiet or on a small disk keeps no obsolete files.
func TestRecycledFilesExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if n := len(open(t, storetest.Tmpfs(t, sstable.RecycleFree)).fillL0().recycledFiles()); n != 0 {
			t.Errorf("%d recycled files on a small disk", n)
		}
		f := open(t, storetest.Tmpfs(t, 2*sstable.RecycleFree)).fillL0().fillL0() // the second also replaces lower tables
		before := len(f.recycledFiles())
		<-time.After(recycleTTL + cleanupDelay)
		if n := len(f.recycledFiles()); before <= l0Trigger || n != l0Trigger {
			t.Errorf("%d files of %d stay for flushes, want %d of more", n, before, l0Trigger)
		}
		<-time.After(l0RecycleTTL - recycleTTL)
		if n := len(f.recycledFiles()); n != 0 {
			t.Errorf("%d recycled files in the end", n)
		}
	})
}
