// Package logqueue keeps a process from waiting for whoever reads its output.
package logqueue

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxBytes bounds the lines that wait, beside those that are being written.
	maxBytes = 1 << 20
	// writeTime is ample for an output that is read. A line that finds the queue empty is
	// awaited for so long, because a panic ends the process without a Flush.
	writeTime = 10 * time.Millisecond
)

// Dropped counts the lines that this process has lost, since its output was full or closed.
var Dropped atomic.Int64

// Writer passes lines on in order. It drops those for which it has no room.
type Writer struct {
	out     io.Writer
	resumed func(dropped int)

	mu      sync.Mutex
	lines   [][]byte
	bytes   int
	dropped int           // since lines was last taken
	drained chan struct{} // closed when the goroutine that writes has ended; nil if there is none
}

// New returns a Writer to out. It calls resumed, which may write to out, at the end of each gap.
func New(out io.Writer, resumed func(dropped int)) *Writer {
	return &Writer{out: out, resumed: resumed}
}

// Write queues one line. It never fails.
func (w *Writer) Write(line []byte) (int, error) {
	if w.add(line) {
		w.Flush(writeTime)
	}
	return len(line), nil
}

// add queues or drops a line, and says whether the Writer was idle.
func (w *Writer) add(line []byte) (wasIdle bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.bytes >= maxBytes {
		w.dropped++
		Dropped.Add(1)
		return false
	}
	w.lines = append(w.lines, bytes.Clone(line))
	w.bytes += len(line)
	if w.drained != nil {
		return false
	}
	w.drained = make(chan struct{})
	go w.drain()
	return true
}

// Flush waits until all lines are written, but not for longer than limit.
func (w *Writer) Flush(limit time.Duration) {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained != nil {
		select {
		case <-drained:
		case <-time.After(limit):
		}
	}
}

// drain writes until the queue is empty.
func (w *Writer) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.lines) > 0 {
		lines, dropped := w.lines, w.dropped
		w.lines, w.bytes, w.dropped = nil, 0, 0
		w.mu.Unlock()
		unreported := w.write(lines, dropped)
		w.mu.Lock()
		w.dropped += unreported
	}
	close(w.drained)
	w.drained = nil
}

// write writes lines, and reports those that were dropped unless the output still fails.
func (w *Writer) write(lines [][]byte, dropped int) (unreported int) {
	var err error
	for _, line := range lines {
		if _, err = w.out.Write(line); err != nil {
			dropped++
			Dropped.Add(1)
		}
	}
	if err != nil || dropped == 0 {
		return dropped
	}
	w.resumed(dropped)
	return 0
}
