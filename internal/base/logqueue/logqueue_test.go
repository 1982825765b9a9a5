package logqueue

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func reporting(out io.Writer) *Writer {
	return New(out, func(dropped int) { fmt.Fprintln(out, "dropped", dropped) })
}

// If this fails, a panic loses the lines that explain it.
func TestLineArrivesBeforeWriteReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		w := reporting(&out)
		for i := range 100 {
			fmt.Fprintln(w, i)
			if !strings.HasSuffix(out.String(), fmt.Sprintln(i)) {
				t.Fatalf("line %d is still queued", i)
			}
		}
	})
}

// If this fails, a node stops when nobody reads its log, or hides that lines are missing.
func TestUnreadOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lineBytes, excess = 1024, 500
		const kept = 1 + maxBytes/lineBytes // The first is being written.
		reader, out := io.Pipe()
		w := reporting(out)
		before, start := Dropped.Load(), time.Now()
		for i := range kept + excess {
			fmt.Fprintf(w, "%0*d\n", lineBytes-1, i)
		}
		w.Flush(time.Second)
		if took := time.Since(start); took != writeTime+time.Second {
			t.Errorf("the writes and the flush took %v", took)
		}
		if got := Dropped.Load() - before; got != excess {
			t.Errorf("%d lines are counted as dropped, want %d", got, excess)
		}

		go func() {
			w.Flush(time.Second)
			fmt.Fprintln(w, "later")
			out.Close()
		}()
		var want strings.Builder
		for i := range kept {
			fmt.Fprintf(&want, "%0*d\n", lineBytes-1, i)
		}
		fmt.Fprintf(&want, "dropped %d\nlater\n", excess)
		if got, _ := io.ReadAll(reader); string(got) != want.String() {
			t.Errorf("read %d bytes that end in %q", len(got), got[max(len(got)-40, 0):])
		}
	})
}

type breakable struct {
	bytes.Buffer
	broken bool
}

func (b *breakable) Write(p []byte) (int, error) {
	if b.broken {
		return 0, syscall.EPIPE
	}
	return b.Buffer.Write(p)
}

func TestBrokenOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &breakable{broken: true}
		w := reporting(out)
		before := Dropped.Load()
		fmt.Fprintln(w, "one")
		fmt.Fprintln(w, "two")
		out.broken = false
		fmt.Fprintln(w, "three")
		if got := out.String(); got != "three\ndropped 2\n" || Dropped.Load() != before+2 {
			t.Errorf("the output is %q, and %d lines are counted", got, Dropped.Load()-before)
		}
	})
}
