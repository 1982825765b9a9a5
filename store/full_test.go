//go:build root

package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/durable"
	"shardkv/internal/tooling/storetest"
	"shardkv/store/lsm"
	"shardkv/store/sstable"
)

// TestFull: on a file system that fills up, batches are refused while there is
// still room for what Badger does by itself; nothing is lost, and it goes on
// when there is room again.
func TestFull(t *testing.T) {
	const size = 192 << 20
	dir := storetest.Tmpfs(t, size)
	conf := Config{Dir: dir, ReserveBytes: 112 << 20}
	s, err := Open(conf)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { s.Close() }()
	value := noise(1, 512<<10)
	if err := os.WriteFile(filepath.Join(dir, "ballast"), bytes.Repeat(value, 48), 0o644); err != nil {
		t.Fatal(err)
	}
	i := uint64(0)
	for {
		b := s.Begin()
		b.Put(fmt.Appendf(nil, "r%06d", i), value)
		err := b.Commit(testMeta(i + 1))
		if errors.Is(err, ErrFull) {
			if _, ok := b.Get([]byte("r000000")); !ok {
				t.Fatal("a batch that waits for room reads nothing")
			}
			ballast, rerr := os.ReadFile(filepath.Join(dir, "ballast"))
			if rerr == nil && len(ballast) > 0 { // the same batch is taken once there is room
				if err := os.Remove(filepath.Join(dir, "ballast")); err != nil {
					t.Fatal(err)
				}
				await(t, "the batch is taken with room", func() bool { // a flush under way takes some for a moment
					err := b.Commit(testMeta(i + 1))
					if err != nil && !errors.Is(err, ErrFull) {
						t.Fatalf("commit again, with room: %v", err)
					}
					return err == nil
				})
				i++
				continue
			}
			b.Discard()
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if i++; i > 2*size/uint64(len(value)) {
			t.Fatal("never full")
		}
	}
	if free, _, err := durable.Space(conf.Dir); err != nil || i < 20 || free > 150<<20 {
		t.Fatalf("refused after %d batches with %d bytes free", i, free)
	}
	if _, err := s.Checkpoint(); err != nil {
		t.Fatalf("checkpoint when full: %v", err)
	}
	if err := s.Install(bytes.NewReader(nil)); err == nil {
		t.Fatal("installed")
	}
	if err := s.Close(); err != nil {
		t.Fatalf("close when full: %v", err)
	}
	if s, err = Open(conf); err != nil {
		t.Fatalf("open when full: %v", err)
	}
	for n := range i {
		v := s.View()
		if got, ok := v.Get(fmt.Appendf(nil, "r%06d", n)); !ok || !bytes.Equal(got, value) {
			t.Fatalf("row %d of %d is lost: %v", n, i, v.Err())
		}
		v.Close()
	}
	await(t, "deletions when full", func() bool { // a compaction under way takes room for a moment
		for {
			_, next, err := s.DeletePrefixes([][]byte{[]byte("r")}, nil, 8)
			if errors.Is(err, ErrFull) {
				return false
			}
			if err != nil {
				t.Fatalf("delete when full: %v", err)
			}
			if next == nil {
				return true
			}
		}
	})
	await(t, "room comes back", func() bool {
		if err := s.Reclaim(t.Context(), false); errors.Is(err, ErrFull) {
			return false // as above
		} else if err != nil {
			t.Fatal(err)
		}
		b := s.Begin()
		defer b.Discard()
		return b.Commit(testMeta(i+1)) == nil
	})
}

// If this fails, a replica that failed on a full disk cannot be opened again before
// its process is restarted.
func TestFullAtClose(t *testing.T) {
	dir := storetest.Tmpfs(t, 256<<20)
	conf := Config{Dir: filepath.Join(dir, "rows"), ReserveBytes: minReserve}
	s, err := Open(conf)
	if err != nil {
		t.Fatal(err)
	}
	apply(t, s, 0, 20, every(1))
	if _, err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	apply(t, s, 20, 40, every(1))
	ballast := filepath.Join(dir, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 256<<20), 0o644); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	if err := s.Close(); !errors.Is(err, ErrFull) {
		t.Fatalf("close on a full disk: %v", err)
	}
	if _, err := Open(conf); !errors.Is(err, ErrFull) {
		t.Fatalf("open on a full disk: %v", err)
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	if s, err = Open(conf); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	expect(t, s, 20)
}

// TestManySmallTables: checkpoints of a few rows each go on however many there are, and
// end with an error, not never, while the disk is too full for merging them.
func TestManySmallTables(t *testing.T) {
	dir := storetest.Tmpfs(t, 64<<20)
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
	for range 5 * lsm.L0Stall {
		if err := checkpoint(); err != nil {
			t.Fatal(err)
		}
	}
	ballast := filepath.Join(dir, "ballast")
	free, _, err := durable.Space(dir)
	if err == nil {
		err = os.WriteFile(ballast, make([]byte, free-lsm.SpaceMargin/2), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	for n := 0; err == nil; n++ {
		if n > lsm.L0Stall {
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

// Reclaim removes obsolete files on a short disk, and after rows have left.
func TestReclaimPurgesRecycledFiles(t *testing.T) {
	for _, short := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s := open(t, storetest.Tmpfs(t, 2*sstable.RecycleFree))
			db := s.db.Load()
			for n := 0; db.tree.RecycledBytes() == 0; n++ {
				if n > lsm.L0Stall {
					t.Fatal("no file is recycled")
				}
				bulk(t, s, 2)
				flush(t, s)
				<-time.After(time.Second)
			}
			if !short {
				db.owe(worthwhile)
			}
			check(t, s.Reclaim(t.Context(), short))
			if left, _ := filepath.Glob(filepath.Join(db.dir, "*"+sstable.RecycledSuffix)); len(left) > 0 {
				t.Errorf("short %v: %d files are left", short, len(left))
			}
		})
	}
}
