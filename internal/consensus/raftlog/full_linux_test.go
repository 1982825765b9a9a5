//go:build root

package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"
)

// diskOf returns a disk of so many bytes.
func diskOf(t *testing.T, size int) (dir string) {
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

// fillDisk leaves no room on one of up to 2 MiB, and returns what takes it.
func fillDisk(t *testing.T, dir string) (ballast string) {
	t.Helper()
	ballast = filepath.Join(dir, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 2<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	return ballast
}

// If this fails, a server whose disk is full fails when a term begins.
func TestTermOnFullDisk(t *testing.T) {
	dir := diskOf(t, 1<<20)
	s, _, err := openMeta(dir)
	if err != nil {
		t.Fatal(err)
	}
	for term := range byte(20) {
		if term == 1 {
			fillDisk(t, dir)
		}
		if err := s.SetStable([]byte("term"), []byte{term}); err != nil {
			t.Fatalf("term %d: %v", term, err)
		}
	}
	s, _, err = openMeta(dir)
	if err != nil {
		t.Fatal(err)
	}
	if term, err := s.GetStable([]byte("term")); err != nil || len(term) != 1 || term[0] != 19 {
		t.Errorf("opened again: term %v, %v", term, err)
	}
}

// If this fails, a replica that was to truncate its log on a full disk, and was closed
// then, is taken for damaged once there is room, and deleted.
func TestOpenAfterHalfTruncation(t *testing.T) {
	dir := diskOf(t, 1<<20)
	t.Run("close", func(t *testing.T) {
		w := openWAL(t, dir)
		for i := range uint64(3) { // too few for the next segment to be made beforehand
			if err := w.StoreLog(sealedEntry(i + 1)); err != nil {
				t.Fatal(err)
			}
		}
		ballast := fillDisk(t, dir)
		if err := w.DeleteRange(2, 3); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("truncated: %v", err)
		}
		if err := os.Remove(ballast); err != nil {
			t.Fatal(err)
		}
	})
	if last, err := openWAL(t, dir).LastIndex(); last != 1 || err != nil {
		t.Errorf("opened again, the log ends at %d: %v", last, err)
	}
}

// If this fails, a replica whose truncation found no room for a new segment goes on with
// the old one, which the log's metadata names no more: what it acknowledges from then on
// is deleted at the next start.
func TestHalfTruncationStops(t *testing.T) {
	dir := diskOf(t, 1<<20)
	w := openWAL(t, dir)
	var failed error
	e, err := newLog(w, &guard{fail: func(err error) { failed = err }, stall: time.Minute}, Config{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	fill(t, e, 1, 3, 1)
	fillDisk(t, dir)
	if err := e.DeleteRange(1, 3); !errors.Is(err, syscall.ENOSPC) || !errors.Is(failed, ErrStalled) {
		t.Errorf("truncated: %v, failed: %v", err, failed)
	}
}

// If this fails, a full disk leaves half a file that the next try stumbles over,
// or the log does not go on once there is room.
func TestSegmentsOnFullDisk(t *testing.T) {
	dir := diskOf(t, 2*testSegment)
	ballast := filepath.Join(dir, "ballast")
	if err := os.WriteFile(ballast, make([]byte, testSegment+testSegment/2), 0o600); err != nil {
		t.Fatal(err)
	}
	files := openFiles(t, dir)
	alone := func() bool {
		names, err := files.ListDir(dir)
		return err == nil && slices.Equal(names, []string{"ballast", markFile})
	}
	if _, err := files.Create(dir, "1.wal", testSegment); !errors.Is(err, syscall.ENOSPC) || !alone() {
		t.Fatalf("create: %v, alone %v", err, alone())
	}
	files.prealloc.advance(testSegment/2, true)
	files.prealloc.work.Wait()
	if !files.prealloc.faulty || !alone() {
		t.Fatalf("spare: faulty %v, alone %v", files.prealloc.faulty, alone())
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	for i := range 2 {
		f, err := files.Create(dir, fmt.Sprintf("%d.wal", i), testSegment/2)
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	files.prealloc.advance(testSegment*3/4, true)
	files.prealloc.work.Wait()
	if !isZeroed(t, filepath.Join(dir, nextFile), testSegment) {
		t.Error("no spare though there is room")
	}
	if err := files.close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, nextFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a closed log leaves its spare: %v", err)
	}
}
