package consensus

import (
	"errors"
	"testing"
)

// If this fails, the log of a process with one processor is written by calls that stop all
// of it, or an error of the disk is taken for a success. TestDirect reads it back.
func TestAsync(t *testing.T) {
	dir := t.TempDir()
	files := openFiles(t, dir)
	w, err := files.Create(dir, "1.wal", testSegment)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := errors.Join(w.Close(), files.close()); err != nil {
			t.Error(err)
		}
	}()
	d := &files.direct
	d.writer.once.Do(func() { d.writer.async = newAsync() })
	if !d.open(w.(*segmentFile)) || d.writer.async == nil {
		t.Logf("no asynchronous direct I/O here")
		return
	}
	for i := range 3 {
		if begun, err := d.writer.async.write(d.file.Fd(), d.blocks[:diskBlock], int64(i*diskBlock)); !begun || err != nil {
			t.Fatalf("write %d: begun %v, %v", i, begun, err)
		}
	}
	_, plain := d.file.WriteAt(d.blocks[1:], 0) // tmpfs takes even that
	if begun, err := d.writer.async.write(d.file.Fd(), d.blocks[1:], 0); begun && (err == nil) != (plain == nil) {
		t.Errorf("an odd write ends with %v, by a plain call with %v", err, plain)
	}
}
