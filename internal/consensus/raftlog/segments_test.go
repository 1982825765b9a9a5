package raftlog

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

const testSegment = 1 << 20

func openFiles(t *testing.T, dir string) *segmentFiles {
	t.Helper()
	files, err := openSegmentFiles(dir, testSegment, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// openOn opens the log on files, which are closed with it by the function returned.
func openOn(t *testing.T, dir string, files *segmentFiles) (*wal.WAL, func()) {
	t.Helper()
	w, err := wal.Open(dir, wal.WithSegmentSize(testSegment), wal.WithSegmentFiler(segment.NewFiler(dir, files)))
	if err != nil {
		t.Fatal(err)
	}
	return w, func() {
		t.Helper()
		if err := errors.Join(w.Close(), files.close()); err != nil {
			t.Error(err)
		}
	}
}

// store appends the entries first … last at once.
func store(t *testing.T, w *wal.WAL, first, last uint64, size int) {
	t.Helper()
	var logs []*raft.Log
	for i := first; i <= last; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: 1, Data: bytes.Repeat([]byte{byte(i)}, size)})
	}
	if err := w.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
}

func segmentsIn(t *testing.T, dir string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// checkEntries opens the log in dir and reads entries 1 … last.
func checkEntries(t *testing.T, dir string, last uint64, size int) {
	t.Helper()
	w, closeAll := openOn(t, dir, openFiles(t, dir))
	defer closeAll()
	if got, err := w.LastIndex(); err != nil || got != last {
		t.Fatalf("the log ends at %d, %v; want %d", got, err, last)
	}
	for i := uint64(1); i <= last; i++ {
		var l raft.Log
		if err := w.GetLog(i, &l); err != nil || !bytes.Equal(l.Data, bytes.Repeat([]byte{byte(i)}, size)) {
			t.Fatalf("entry %d: %v", i, err)
		}
	}
}

// If this fails, an append is acknowledged that is not on the disk, or is synced
// twice.
func TestAppendSyncs(t *testing.T) {
	dir := t.TempDir()
	files := openFiles(t, dir)
	var synced int
	var fault error
	files.syncer.sync = func(f *segmentFile) error {
		synced++
		if fault != nil {
			return fault
		}
		return f.flush()
	}
	w, closeAll := openOn(t, dir, files)
	for i := uint64(1); i <= 300; i++ {
		before := synced
		store(t, w, i, i, 4<<10)
		if synced != before+1 {
			t.Fatalf("entry %d: %d syncs", i, synced-before)
		}
	}
	fault = syscall.EIO
	if err := w.StoreLogs([]*raft.Log{{Index: 301, Term: 1}}); !errors.Is(err, syscall.EIO) {
		t.Fatalf("append that is not synced: %v", err)
	}
	fault = nil
	closeAll()
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	if err := datasync(f); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if err := datasync(f); err == nil {
		t.Error("a closed file was synced")
	}
}

// If this fails, a log whose process was killed while it made a file, or whose
// end was cut off, opens otherwise than raft-wal's own files do.
func TestTornSegment(t *testing.T) {
	whole := t.TempDir()
	w, closeAll := openOn(t, whole, openFiles(t, whole))
	const last, size = 100, 4 << 10
	for i := uint64(1); i <= last; i++ {
		store(t, w, i, i, size)
	}
	closeAll()
	name := filepath.Base(segmentsIn(t, whole)[0])
	cuts := []int64{0, 1, 31, 32, 40, 4096, 100_000, 400_000, 500_000, testSegment - 1, testSegment}
	for _, written := range []bool{true, false} {
		for _, cut := range cuts {
			var lasts []uint64
			for _, ours := range []bool{false, true} {
				dir := filepath.Join(t.TempDir(), "log")
				tear(t, whole, dir, name, cut, written)
				open := func() (*wal.WAL, func()) { return openOn(t, dir, openFiles(t, dir)) }
				if !ours {
					open = func() (*wal.WAL, func()) { return openPlain(t, dir) }
				}
				w, closeAll := open()
				if _, err := os.Stat(filepath.Join(dir, nextFile)); ours && !errors.Is(err, os.ErrNotExist) {
					t.Errorf("what a crash left of a prepared segment is still there: %v", err)
				}
				got, err := w.LastIndex()
				if err != nil {
					t.Fatal(err)
				}
				store(t, w, got+1, 2*last, size)
				store(t, w, 2*last+1, 3*last, size)
				closeAll()
				checkEntries(t, dir, 3*last, size)
				lasts = append(lasts, got)
			}
			if lasts[0] != lasts[1] || !written && lasts[0] != 0 || written && cut == testSegment && lasts[0] != last {
				t.Errorf("cut at %d, written %v: the log ends at %d with raft-wal's files, at %d with ours", cut, written, lasts[0], lasts[1])
			}
		}
	}
}

func openPlain(t *testing.T, dir string) (*wal.WAL, func()) {
	t.Helper()
	w, err := wal.Open(dir, wal.WithSegmentSize(testSegment))
	if err != nil {
		t.Fatal(err)
	}
	return w, func() { w.Close() }
}

// tear copies the log to dir with its segment cut, or cut and all of zeros, and
// with what a killed process leaves of a prepared segment.
func tear(t *testing.T, whole, dir, name string, cut int64, written bool) {
	t.Helper()
	if err := os.CopyFS(dir, os.DirFS(whole)); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, name)
	if !written {
		if err := os.Truncate(path, 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Truncate(path, cut); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, nextFile), bytes.Repeat([]byte{0xff}, int(cut)), 0o600); err != nil {
		t.Fatal(err)
	}
}

// If this fails, raft-wal may lose what it relies on: a file that is there is
// never replaced, one that is not is told from other errors.
func TestSegmentFiles(t *testing.T) {
	dir := t.TempDir()
	files := openFiles(t, dir)
	f, err := files.Create(dir, "1.wal", testSegment)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("kept"), testSegment-2); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
	files.prealloc.work.Wait()
	for range 2 { // with a spare, and without
		if _, err := files.Create(dir, "1.wal", testSegment); !errors.Is(err, os.ErrExist) {
			t.Fatalf("create over a file: %v", err)
		}
		files.prealloc.zeroed = 0
	}
	for _, open := range []func(string, string) (io.ReaderAt, error){
		func(d, n string) (io.ReaderAt, error) { return files.OpenWriter(d, n) },
		func(d, n string) (io.ReaderAt, error) { return files.OpenReader(d, n) },
	} {
		if _, err := open(dir, "2.wal"); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("open of no file: %v", err)
		}
		r, err := open(dir, "1.wal")
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 4)
		if _, err := r.ReadAt(b, testSegment-2); err != nil || string(b) != "kept" {
			t.Errorf("%q, %v", b, err)
		}
		if err := r.(types.ReadableFile).Close(); err != nil {
			t.Error(err)
		}
	}
	if err := errors.Join(files.Delete(dir, "1.wal"), files.close()); err != nil {
		t.Fatal(err)
	}
	if _, err := files.Create(filepath.Join(dir, "absent"), "1.wal", testSegment); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("create in no folder: %v", err)
	}
}
