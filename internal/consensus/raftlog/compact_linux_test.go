package raftlog

import (
	"encoding/binary"
	"os"
	"syscall"
	"testing"
)

// opened returns how often dir itself was opened while f ran, as it is for a sync.
// The kernel tells of equal events in a row once, so deletions are watched as well.
func opened(t *testing.T, dir string, f func()) (n int) {
	t.Helper()
	fd, err := syscall.InotifyInit1(syscall.IN_NONBLOCK)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	if _, err := syscall.InotifyAddWatch(fd, dir, syscall.IN_OPEN|syscall.IN_DELETE); err != nil {
		t.Fatal(err)
	}
	f()
	b := make([]byte, 1<<20)
	size, err := syscall.Read(fd, b)
	if err != nil && err != syscall.EAGAIN {
		t.Fatal(err)
	}
	for b = b[:max(size, 0)]; len(b) > 0; b = b[syscall.SizeofInotifyEvent+binary.NativeEndian.Uint32(b[12:]):] {
		if binary.NativeEndian.Uint32(b[12:]) == 0 { // no name: not a file in it
			n++
		}
	}
	return n
}

// If this fails, a log that is cut by hundreds of segments takes no append until the
// disk has noted each of them, and its leader takes that disk for one that hangs; or a
// segment that a crash brings back stays for good.
func TestCutOfManySegments(t *testing.T) {
	dir := t.TempDir()
	w, closeAll := openOn(t, dir, openFiles(t, dir))
	for i := uint64(1); i <= 40; i++ {
		store(t, w, i, i, testSegment/2)
	}
	before := segmentsIn(t, dir)
	first, err := os.ReadFile(before[0])
	if err != nil {
		t.Fatal(err)
	}
	n := opened(t, dir, func() {
		if err := w.DeleteRange(1, 38); err != nil {
			t.Fatal(err)
		}
	})
	if left := len(segmentsIn(t, dir)); len(before) < 20 || left > 3 || n > 1 {
		t.Errorf("%d of %d segments are left, their directory was opened %d times", left, len(before), n)
	}
	closeAll()
	if err := os.WriteFile(before[0], first, 0o600); err != nil {
		t.Fatal(err)
	}
	_, closeAll = openOn(t, dir, openFiles(t, dir))
	defer closeAll()
	if _, err := os.Stat(before[0]); !os.IsNotExist(err) {
		t.Errorf("a segment from before the cut is back: %v", err)
	}
}
