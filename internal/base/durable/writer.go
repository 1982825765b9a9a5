package durable

import (
	"bufio"
	"os"
	"time"
)

// Step is how many bytes of a large file the disk gets at once, since other files' syncs wait
// for them. Beside three writers of 8 MiB at once a sync took 16 ms (the median), with this
// step 3.5 ms, with a rest of as long after each 1.2 ms, and alone 0.2 ms.
const Step = 256 << 10

// Writer writes a large file, a step at a time. Its first error sticks.
type Writer struct {
	buffer *bufio.Writer
	file   *os.File
}

// NewWriter writes to f from its start, over what it may hold. After each step it calls after
// with the time that the step took; an error of that is one of the write. If after is nil, the
// disk works on one step while the next is made.
func NewWriter(f *os.File, after func(worked time.Duration) error) *Writer {
	return &Writer{buffer: bufio.NewWriterSize(&stepper{file: f, after: after}, Step), file: f}
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) { return w.buffer.Write(p) }

// Sync puts all that was written on stable storage. The directory is the caller's to sync.
func (w *Writer) Sync() error {
	if err := w.buffer.Flush(); err != nil {
		return err
	}
	return w.file.Sync()
}

// stepper is the unbuffered side of a Writer.
type stepper struct {
	file  *os.File
	after func(worked time.Duration) error
}

// Write implements io.Writer.
func (s *stepper) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		begun, n := time.Now(), 0
		if n, err = s.file.Write(p[written:min(written+Step, len(p))]); err == nil {
			err = flush(s.file, s.after != nil)
		}
		if err == nil && s.after != nil {
			err = s.after(time.Since(begun))
		}
		written += n
	}
	return written, err
}
