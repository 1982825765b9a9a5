package lsm

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"shardkv/internal/tooling/storetest"
	"shardkv/store/fault"
	"shardkv/store/memtable"
	"shardkv/store/sstable"
)

// files returns the content of a directory by name.
func files(t testing.TB, dir string) map[string][]byte {
	entries, err := os.ReadDir(dir)
	check(t, err)
	all := map[string][]byte{}
	for _, e := range entries {
		all[e.Name()], err = os.ReadFile(filepath.Join(dir, e.Name()))
		check(t, err)
	}
	return all
}

// writeFiles writes sets of files. A later one replaces an earlier one of its name.
func writeFiles(t testing.TB, dir string, sets ...map[string][]byte) {
	for _, set := range sets {
		for name, b := range set {
			check(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
		}
	}
}

// expectDamagedAtOpen wants Open to fail for a reason, change no file and release its lock.
func (f *fixture) expectDamagedAtOpen(reason string) {
	f.t.Helper()
	dir := f.conf.Dir
	check(f.t, os.WriteFile(table.NewFilename(77, dir), []byte("unlisted"), 0o600))
	before := files(f.t, dir)
	for range 2 {
		err := f.tryOpen(dir)
		if !errors.Is(err, fault.ErrDamaged) || !strings.Contains(err.Error(), reason) || strings.Contains(err.Error(), "\n") {
			f.t.Fatalf("got %v, want one line with ErrDamaged and %q", err, reason)
		}
	}
	if !maps.EqualFunc(files(f.t, dir), before, bytes.Equal) {
		f.t.Error("a failed Open has changed files")
	}
}

func TestOverlappingTables(t *testing.T) {
	f := open(t, t.TempDir())
	f.flush(memtable.Write{Row: []byte("a")})
	f.flush(memtable.Write{Row: []byte("b")}) // Both begin with leastRow.
	check(t, f.Close())
	moved := encodeSet(t, deletion(1), deletion(2), creation(1, 3, sstable.Snappy), creation(2, 3, sstable.Snappy))
	writeManifest(t, f.conf.Dir, readManifest(t, f.conf.Dir), moved)
	f.expectDamagedAtOpen("overlap")
}

func TestMissingTable(t *testing.T) {
	f := open(t, t.TempDir())
	f.flushKiB(4)
	f.flushKiB(4)
	check(t, errors.Join(f.Close(), os.Remove(table.NewFilename(2, f.conf.Dir))))
	f.expectDamagedAtOpen("000002.sst is missing")
}

// Verify finds these first, unless the damage comes after it.
func TestTableThatBadgerRejects(t *testing.T) {
	for reason, fromEnd := range map[string]int{"checksum": 40, "panic": 4} {
		f := open(t, t.TempDir())
		f.flushKiB(4)
		check(t, f.Close())
		all := files(t, f.conf.Dir)
		b := all[table.IDToFilename(1)]
		b[len(b)-fromEnd] ^= 0x40
		writeFiles(t, f.conf.Dir, all)
		f.expectDamagedAtOpen(reason)
	}
}

// Level 0 is ordered by id, so a new table must get a higher one than all others.
func TestUnlistedTablesAndNextID(t *testing.T) {
	f := open(t, t.TempDir())
	dir := f.conf.Dir
	f.flushKiB(4)
	f.compactL0Into(f.bottom())
	f.flush(memtable.Write{Row: []byte("row"), Value: []byte("old")})
	writeFiles(t, dir, map[string][]byte{"000001.sst": nil, "000004.sst": nil, "000005.sst.spare": nil, "CHECKPOINT": nil})
	f.reopen(dir)
	f.flush(memtable.Write{Row: []byte("row"), Value: []byte("new")})
	f.reopen(dir)
	f.expectRows()
	want := []string{"000002.sst", "000003.sst", "000004.sst", "CHECKPOINT", badger.ManifestFilename}
	if got := slices.Sorted(maps.Keys(files(t, dir))); !slices.Equal(got, want) {
		t.Errorf("the files are %v, want %v", got, want)
	}
}

// Release 0.4.0 has Badger open the directory. Its other files go, whether it was closed or killed.
func TestFilesOfBadgerAreRemoved(t *testing.T) {
	f := open(t, t.TempDir())
	f.flushKiB(4)
	sum := f.checkpoint()
	check(t, f.Close())
	want := files(t, f.conf.Dir)
	db, err := badger.OpenManaged(storetest.BadgerOptions(f.conf.Dir))
	check(t, err)
	killed := files(t, f.conf.Dir)
	killed["MANIFEST-REWRITE"] = []byte(manifestMagic)
	check(t, db.Close())
	for name, left := range map[string]map[string][]byte{"closed": files(t, f.conf.Dir), "killed": killed} {
		f.conf.Dir = t.TempDir()
		writeFiles(t, f.conf.Dir, left)
		f.restart(sum)
		check(t, f.Close())
		if got := files(t, f.conf.Dir); len(left) == len(want) || !maps.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("%s: %v became %v", name, slices.Sorted(maps.Keys(left)), slices.Sorted(maps.Keys(got)))
		}
	}
}

// Badger would delete the tables that an open tree is writing, and the reverse.
func TestLockExcludesBadger(t *testing.T) {
	f := open(t, t.TempDir())
	options := storetest.BadgerOptions(f.conf.Dir)
	if db, err := badger.OpenManaged(options); err == nil {
		t.Fatal("Badger opens a tree that is in use", db.Close())
	}
	check(t, f.Close())
	db, err := badger.OpenManaged(options)
	check(t, err)
	if err := f.tryOpen(f.conf.Dir); err == nil || fault.Unreadable(err) {
		t.Errorf("Open while Badger has the directory: %v", err)
	}
	check(t, db.Close())
}
