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

// Observer is told what WatchHangUp sees. The calls come from other goroutines.
type Observer interface {
	// InputEnded says that the client has closed at least its sending half. It may be repeated by
	// a later watch. With gaveUp it is certain that nobody waits for the replies.
	InputEnded(gaveUp bool)
	// HungUp says that nobody waits for the replies.
	HungUp()
}

// Watcher reads on another goroutine while a command runs, which is the only way to see
// a disconnect. The Conn must not be read or watched again until Stop has returned.
type Watcher struct{ conn *Conn }

// watch is the state of a connection's Watchers. It is used again, so that a command that ends in
// time allocates nothing.
type watch struct {
	timer      *time.Timer
	stop, done chan struct{} // each carries one value at the end of a watch that has begun
	observer   Observer      // of WatchHangUp
	costly     bool          // likewise
	closed     func()        // of WatchInput
	full       bool          // it has stopped at the limit of reading ahead

	// A request may try several ways, and more may be buffered behind it. So these last from one watch
	// to the next, until input is read outside a watch.
	waiting  bool  // the client had its connection open when a watch ended
	silent   bool  // it had then sent nothing for a while
	received int64 // its bytes until then

	lastInput time.Time // that a watch has read
	ended     bool      // a watch has seen the end of the input
}

func (c *Conn) startWatch(after time.Duration) Watcher {
	w := &c.watch
	if w.timer != nil {
		w.timer.Reset(after)
		return Watcher{c}
	}
	w.stop = make(chan struct{}, 1)
	w.done = make(chan struct{}, 1)
	w.timer = time.AfterFunc(after, func() {
		if w.observer != nil {
			c.awaitHangUp(w.observer)
		} else {
			c.awaitInputEnd(w.closed)
		}
		w.done <- struct{}{}
	})
	return Watcher{c}
}

// WatchInput calls closed if the client's input ends, from some time on.
func (c *Conn) WatchInput(after time.Duration, closed func()) Watcher {
	c.watch.closed = closed
	return c.startWatch(after)
}

func (c *Conn) awaitInputEnd(closed func()) {
	c.Account.awaitInput()
	err := c.reader.ReadAhead()
	c.watch.full = err == nil
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		closed()
	}
}

// ReadUntil reads ahead until done, because a close cannot arrive behind a full socket. It says whether the
// client has closed at least its sending half, and whether input that is too large to read may hide that.
func (c *Conn) ReadUntil(done <-chan struct{}) (ended, hidden bool) {
	c.watch.full = false
	w := c.WatchInput(0, func() { ended = true })
	<-done
	w.Stop()
	if raw := c.output.raw; raw != nil {
		return ended || inputEnded(raw), c.watch.full && readable(raw)
	}
	return ended, false
}

// WatchHangUp tells an Observer if the client leaves during a slow command. The Conn must not be
// written either until Stop has returned. A client that closes right behind its last command has
// not given that up, so this counts as a hang-up only if the command is costly.
//
// The command may come from a client that has just closed another connection. So the Observers
// of other connections first learn of all closes that have reached this host.
func (c *Conn) WatchHangUp(o Observer, costly bool) Watcher {
	c.pool.watched.reportCloses()
	c.watch.observer = o
	c.watch.costly = costly
	if received, _ := c.reader.Counts(); received != c.watch.received {
		c.watch.waiting = false
		c.watch.silent = false
	}
	if c.watch.waiting {
		return c.startWatch(0)
	}
	return c.startWatch(hangUpAfter)
}

func (c *Conn) awaitHangUp(o Observer) {
	watched := &c.pool.watched
	unsent := c.Writer.Sent() > c.counted.Load()
	socket := &watchedSocket{raw: c.output.raw, observer: o, ended: c.watch.ended, unsent: unsent}
	if c.output.secure != nil && socket.raw != nil {
		socket.before = inputOf(socket.raw)
	}
	watched.add(socket)
	defer watched.remove(socket)
	silence, err := c.readAhead()
	c.watch.waiting = errors.Is(err, os.ErrDeadlineExceeded)
	c.watch.silent = silence
	c.watch.received, _ = c.reader.Counts()
	if c.watch.waiting {
		return
	}
	if err != nil {
		c.watch.ended = true
		silence = silence || hasGivenUp(socket.raw, socket.before)
		watched.report(socket)
	}
	if (silence || c.watch.costly) && c.hasClosed(silence && !unsent, err) {
		watched.report(socket)
		o.HungUp()
	}
}

// hasGivenUp says whether the client has waited for a reply, and then closed. A busy node may look only
// after that, when the close lies right behind the command. earlier is optional; see waitBeforeClose.
func hasGivenUp(raw syscall.RawConn, earlier input) bool {
	return raw != nil && waitBeforeClose(raw, earlier) > hangUpAfter+resetPoll
}

// readAhead is resp.Reader.ReadAhead, and says whether a silence came before its end.
func (c *Conn) readAhead() (silence bool, err error) {
	silence = c.watch.silent
	for read := true; read; {
		start := time.Now()
		empty := c.output.raw != nil && !readable(c.output.raw)
		read, err = c.reader.ReadMore()
		if read {
			c.watch.lastInput = time.Now()
		}
		// A command that arrives during the watch gets as much time as the first did before it.
		waited := time.Since(start) > resetPoll && time.Since(c.watch.lastInput) > hangUpAfter+resetPoll
		silence = !read && (silence || empty && waited)
	}
	return silence, err
}

// hasClosed tells a close from a half-close, which TCP shows alike. The replies so far are sent, which
// a closed socket answers with a reset. If there are none, an end after a silence counts as a
// close, since a client that still reads usually ends right behind its last command.
func (c *Conn) hasClosed(silentEnd bool, readErr error) bool {
	if readErr != nil && (readErr != io.EOF || silentEnd) {
		return true
	}
	return c.Flush() != nil || c.awaitReset(c.watch.stop)
}

// awaitReset returns false at stop. It polls, because reads only repeat the end of the input.
func (c *Conn) awaitReset(stop <-chan struct{}) (reset bool) {
	for pause := time.Millisecond; c.output.raw != nil && !reset; pause = min(2*pause, resetPoll) {
		select {
		case <-stop:
			return false
		case <-time.After(pause):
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
	if timer := w.conn.watch.timer; timer.Stop() {
		timer.Reset(0)
	}
}

// Stop ends the watch.
func (w Watcher) Stop() {
	c := w.conn
	if !c.watch.timer.Stop() {
		c.interruptWatch()
	}
	c.watch.observer = nil
	c.watch.closed = nil
}

func (c *Conn) interruptWatch() {
	c.watch.stop <- struct{}{}
	c.net.SetReadDeadline(time.Unix(1, 0))
	<-c.watch.done
	select {
	case <-c.watch.stop:
	default:
	}
	c.Account.endInput()
	c.net.SetReadDeadline(time.Time{})
	c.restoreInterrupt()
}
