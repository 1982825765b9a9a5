package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// seekHole of lseek(2): where the first range begins that was never written.
const seekHole = 4

// isZeroed tells whether the file has all its blocks, and each was written.
func isZeroed(t *testing.T, path string, size int64) bool {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var st syscall.Stat_t
	if err := syscall.Fstat(int(f.Fd()), &st); err != nil {
		t.Fatal(err)
	}
	hole, err := f.Seek(0, seekHole)
	if err != nil {
		t.Fatal(err)
	}
	return st.Size == size && st.Blocks*512 >= size && hole == size
}

// If this fails, an append pays for metadata: a segment that was not written
// over before, the first or one after a rotation.
func TestSegmentsAreZeroed(t *testing.T) {
	dir := t.TempDir()
	files := openFiles(t, dir)
	w, closeAll := openOn(t, dir, files)
	index, begun := uint64(0), 0
	for begun < 4 {
		index++
		store(t, w, index, index, 8<<10)
		files.prealloc.work.Wait() // a log that is filled faster than this is the next test's
		paths := segmentsIn(t, dir)
		if len(paths) == begun {
			continue
		}
		begun = len(paths)
		newest := paths[len(paths)-1]
		if !isZeroed(t, newest, testSegment) {
			t.Errorf("segment %d was not written over", begun)
		}
		b, err := os.ReadFile(newest)
		if err != nil {
			t.Fatal(err)
		}
		if rest := b[64<<10:]; len(bytes.Trim(rest, "\x00")) > 0 {
			t.Errorf("segment %d is not of zeros", begun)
		}
	}
	closeAll()
	if _, err := os.Stat(filepath.Join(dir, nextFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the prepared segment is left behind: %v", err)
	}
	checkEntries(t, dir, index, 8<<10)
}

// If this fails, an append waits for zeros, or many zeros are written for few
// appends.
func TestPreallocPace(t *testing.T) {
	dir := t.TempDir()
	files := openFiles(t, dir)
	s := files.prealloc
	for end := uint64(0); end < testSegment; end += 10 << 10 {
		s.advance(end, true)
		s.work.Wait()
		want := uint64(0)
		if end > testSegment/4 {
			want = min(testSegment, (2*(end-testSegment/4)+zeroChunk-1)/zeroChunk*zeroChunk)
		}
		if s.zeroed != want {
			t.Fatalf("%d bytes appended: %d of the next segment are zeroed, want %d", end, s.zeroed, want)
		}
	}
	for i, late := range []bool{false, true, true} {
		if late {
			s.advance(testSegment, false) // large appends are not worth it
			s.work.Wait()
		}
		name := fmt.Sprintf("%d.wal", i)
		f, err := files.Create(dir, name, testSegment)
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		if got := isZeroed(t, filepath.Join(dir, name), testSegment); got == late {
			t.Errorf("segment %d: zeroed %v, late %v", i, got, late)
		}
	}
	if err := files.close(); err != nil {
		t.Fatal(err)
	}
}
