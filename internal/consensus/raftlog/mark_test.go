package raftlog

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// killedAfter returns the folder of a log as a kill leaves it after so many appends.
func killedAfter(t *testing.T, appends uint64) (dir string) {
	t.Helper()
	running, dir := t.TempDir(), t.TempDir()
	w := openWAL(t, running)
	for i := range appends {
		if err := w.StoreLog(sealedEntry(i + 1)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.CopyFS(dir, os.DirFS(running)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// rewrite changes a file by a function of its bytes.
func rewrite(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, change(b), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// flipLast changes a bit in the last append of a segment.
func flipLast(b []byte) []byte {
	last, end, _ := tailDamage(b)
	b[(last+end)/2] ^= 1
	return b
}

// If this fails, a replica that was killed forgets appends that it has acknowledged
// because they look torn, and may elect a leader that lacks them.
func TestDamagedLastAppends(t *testing.T) {
	for what, change := range map[string]func([]byte) []byte{
		"a bit of the last one": flipLast,
		"the last two are zeros": func(b []byte) []byte {
			last, _, _ := tailDamage(b)
			clear(b[last-frameHeader:])
			return b
		},
		"all are zeros":     func(b []byte) []byte { return make([]byte, len(b)) },
		"the file is empty": func([]byte) []byte { return nil },
	} {
		dir := killedAfter(t, 3)
		rewrite(t, segmentsIn(t, dir)[0], change)
		if _, err := checkLog(dir); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v, want ErrDamaged", what, err)
		}
	}
	dir := killedAfter(t, 3)
	if err := os.Remove(segmentsIn(t, dir)[0]); err != nil {
		t.Fatal(err)
	}
	if _, err := checkLog(dir); !errors.Is(err, ErrDamaged) {
		t.Errorf("the file is gone: %v, want ErrDamaged", err)
	}
}

// If this fails, what a power cut leaves of the mark costs a replica; or an append that
// was found whole at open, and is answered for since, is not marked.
func TestLostMarkIsSetAgain(t *testing.T) {
	for what, change := range map[string]func([]byte) []byte{
		"empty": func([]byte) []byte { return nil },
		"zeros": func(b []byte) []byte { return make([]byte, len(b)) },
		"long":  func(b []byte) []byte { return append(b, 0) },
		"torn":  func(b []byte) []byte { b[0] = 0x7f; return b },
	} {
		dir := killedAfter(t, 3)
		rewrite(t, filepath.Join(dir, markFile), change)
		if _, err := checkLog(dir); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		rewrite(t, segmentsIn(t, dir)[0], flipLast)
		if _, err := checkLog(dir); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s, then a bit of the last append: %v, want ErrDamaged", what, err)
		}
	}
}

// If this fails, the mark gets ahead of the disk, and a power cut has every replica
// take itself for damaged.
func TestMarkFollowsSync(t *testing.T) {
	dir := t.TempDir()
	w, files, _ := openParts(t, dir)
	if err := w.StoreLog(sealedEntry(1)); err != nil {
		t.Fatal(err)
	}
	path := segmentsIn(t, dir)[0]
	before, _ := readMark(path)
	if before == 0 {
		t.Fatal("not marked")
	}
	files.syncer.sync = func(f *segmentFile) error {
		if err := f.File.Close(); err != nil {
			t.Error(err)
		}
		return f.flush()
	}
	if err := w.StoreLog(sealedEntry(2)); err == nil {
		t.Fatal("a closed file was synced")
	}
	if after, _ := readMark(path); after != before {
		t.Errorf("marked %d, want %d", after, before)
	}
}

// If this fails, a replica that was killed while it made a segment is taken for damaged
// one restart later, when the file has entries and not its size.
func TestHalfMadeSegment(t *testing.T) {
	dir := killedAfter(t, 0)
	rewrite(t, segmentsIn(t, dir)[0], func([]byte) []byte { return nil })
	t.Run("append", func(t *testing.T) {
		if err := openWAL(t, dir).StoreLog(sealedEntry(1)); err != nil {
			t.Fatal(err)
		}
	})
	if err := openWAL(t, dir).GetLog(1, new(raft.Log)); err != nil {
		t.Error(err)
	}
}
