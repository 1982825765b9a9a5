package clientio

import (
	"errors"
	"io"
	"os"
	"syscall"
	"time"
)

const (
	// hangUpAfter is how long a command runs before WatchHangUp looks at its client. What
	// takes less is executed even for a client that closes right after sending.
	hangUpAfter = 250 * time.Millisecond
	resetPoll   = 50 * time.Millisecond
)

// Watcher reads on another goroutine while a command runs, which is the only way to see
// a disconnect. The Conn must not be read until Stop has returned.
type Watcher struct {
	conn       *Conn
	timer      *time.Timer
	stop, done chan struct{}
}

func (c *Conn) watch(after time.Duration, watch func(stop <-chan struct{})) Watcher {
	stop, done := make(chan struct{}), make(chan struct{})
	return Watcher{conn: c, stop: stop, done: done, timer: time.AfterFunc(after, func() {
		defer close(done)
		watch(stop)
	})}
}

// WatchInput calls closed if the client's input ends, from some time on.
func (c *Conn) WatchInput(after time.Duration, closed func()) Watcher {
	return c.watch(after, func(<-chan struct{}) {
		c.Account.awaitInput()
		if err := c.reader.ReadAhead(); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			closed()
		}
	})
}

// WatchHangUp calls gone once nobody waits for the replies. The Conn must not be written
// either until Stop has returned.
//
// TCP shows a close and a half-close alike. At the end of the input the replies so far are
// sent, which a closed socket answers with a reset. If there are none, an end after a silence
// counts as a hang-up, since a client that still reads usually ends right behind its last command.
func (c *Conn) WatchHangUp(gone func()) Watcher {
	return c.watch(hangUpAfter, func(stop <-chan struct{}) {
		start, before, empty := time.Now(), c.reader.Len(), c.output.raw != nil && !readable(c.output.raw)
		err := c.reader.ReadAhead()
		silence := empty && c.reader.Len() == before && time.Since(start) > resetPoll
		unsent := c.Writer.Sent() > c.counted.Load()
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
		case err != nil && (err != io.EOF || silence && !unsent), c.Flush() != nil, c.awaitReset(stop):
			gone()
		}
	})
}

// awaitReset returns false at stop. It polls, because reads only repeat the end of the input.
func (c *Conn) awaitReset(stop <-chan struct{}) (reset bool) {
	for c.output.raw != nil && !reset {
		select {
		case <-stop:
			return false
		case <-time.After(resetPoll):
		}
		closed := c.output.raw.Control(func(fd uintptr) {
			errno, _ := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_ERROR)
			reset = errno != 0
		})
		reset = reset || closed != nil
	}
	return reset
}

// StartNow skips the rest of the Watcher's delay.
func (w Watcher) StartNow() {
	if w.timer.Stop() {
		w.timer.Reset(0)
	}
}

// Stop ends the watch.
func (w Watcher) Stop() {
	if w.timer.Stop() {
		return
	}
	close(w.stop)
	w.conn.net.SetReadDeadline(time.Unix(1, 0))
	<-w.done
	w.conn.Account.endInput()
	w.conn.net.SetReadDeadline(time.Time{})
	w.conn.restoreInterrupt()
}
