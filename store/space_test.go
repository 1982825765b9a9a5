package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"shardkv/internal/durable"
)

// noise is a value that no compression would shrink.
func noise(seed uint64, n int) []byte {
	b, r := make([]byte, 0, n+8), rand.NewPCG(seed, 3)
	for len(b) < n { // byte by byte it takes minutes under the race detector
		b = binary.LittleEndian.AppendUint64(b, r.Uint64())
	}
	return b[:n]
}

// tmpfs mounts a small file system of its own.
func tmpfs(t *testing.T, size int64) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d", size)); err != nil {
		t.Fatalf("mount (the test needs root): %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// TestFull: on a file system that fills up, batches are refused while there is
// still room for what Badger does by itself; nothing is lost, and it goes on
// when there is room again.
func TestFull(t *testing.T) {
	const size = 192 << 20
	dir := tmpfs(t, size)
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
	dir := tmpfs(t, 256<<20)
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
