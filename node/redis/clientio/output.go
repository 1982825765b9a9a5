package clientio

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// output is the way to a client. As long as the client reads, Write is one
// system call. When the socket is full the rest goes to a backlog, drained by a
// goroutine that lives only so long: the connection reads and executes on meanwhile,
// since many clients write a whole pipeline before they read its first reply. With TLS
// the backlog holds encrypted records: see tlsSocket.
type output struct {
	conn    net.Conn
	secure  *tls.Conn       // over conn; nil without TLS
	raw     syscall.RawConn // nil where conn has no descriptor
	try     func(fd uintptr) bool
	limit   int // of the backlog, unless the client is stuck in sending
	timeout time.Duration
	slow    func() // called when a client is cut off
	account *Account

	now  []byte // what try writes
	fail error  // what it met

	shared  atomic.Bool // see Conn.WriteShared
	waiting atomic.Bool // the writer waits for the client
	busy    atomic.Bool // the backlog is being drained
	mu      sync.Mutex
	changed sync.Cond // of the fields below
	backlog [][]byte  // in pieces of up to writeChunk: one that grew would be copied again and again
	pending int       // bytes of the backlog and of what is being drained
	closing bool      // no further input will be read
	err     error
}

// init makes a zero output ready.
func (o *output) init(conn net.Conn, limit int, timeout time.Duration, slow func(), a *Account) {
	if secure, ok := conn.(*tls.Conn); ok {
		socket := secure.NetConn().(*tlsSocket)
		o.secure, socket.out, conn = secure, o, socket.Conn
	}
	o.conn, o.limit, o.timeout, o.slow, o.account = conn, limit, timeout, slow, a
	o.changed.L = &o.mu
	if s, ok := conn.(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			o.raw, o.try = raw, o.writeFD
		}
	}
}

// Write implements io.Writer; it does not keep p. It blocks while the backlog may not grow.
func (o *output) Write(p []byte) (int, error) {
	if o.secure != nil {
		return o.secure.Write(p)
	}
	return o.send(p)
}

// send is Write for bytes that go on the wire as they are.
func (o *output) send(p []byte) (int, error) {
	size := len(p)
	if !o.busy.Load() {
		var err error
		if p, err = o.writeNow(p); err != nil || len(p) == 0 {
			return size - len(p), err
		}
	}
	for len(p) > 0 {
		n := min(len(p), writeChunk)
		if err := o.queue(p[:n]); err != nil {
			return size - len(p), err
		}
		p = p[n:]
	}
	return size, nil
}

// queue adds a piece to the backlog.
func (o *output) queue(p []byte) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := o.reserve(len(p)); err != nil {
		return err
	}
	o.keep(p)
	o.pending += len(p)
	if !o.busy.Load() {
		o.busy.Store(true)
		go o.drain()
	}
	return nil
}

// keep adds to the backlog; o.mu is held.
func (o *output) keep(p []byte) {
	for len(p) > 0 {
		if n := len(o.backlog); n == 0 { // often the only piece, so it grows as needed
			o.backlog = append(o.backlog, nil)
		} else if len(o.backlog[n-1]) == writeChunk {
			o.backlog = append(o.backlog, make([]byte, 0, writeChunk))
		}
		last := &o.backlog[len(o.backlog)-1]
		room := min(len(p), writeChunk-len(*last))
		*last, p = append(*last, p[:room]...), p[room:]
	}
}

// writeNow writes what the socket takes at once and returns the rest.
func (o *output) writeNow(p []byte) ([]byte, error) {
	o.mu.Lock()
	err := o.err
	o.mu.Unlock()
	if err != nil || o.raw == nil {
		return p, err
	}
	o.now, o.fail = p, nil
	err = o.raw.Write(o.try)
	p, o.now = o.now, nil
	if err == nil {
		err = o.fail
	}
	return p, err
}

// writeFD writes what a non-blocking descriptor takes and never waits.
func (o *output) writeFD(fd uintptr) bool {
	n, err := syscall.Write(int(fd), o.now)
	if o.now = o.now[max(n, 0):]; err != syscall.EAGAIN && err != syscall.EINTR {
		o.fail = err
	}
	return true
}

// drain writes the backlog until it is empty or the client is too slow.
func (o *output) drain() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.backlog) > 0 && o.err == nil {
		part := o.backlog[0]
		o.backlog[0], o.backlog = nil, o.backlog[1:]
		o.writePart(part)
		o.pending -= len(part)
		o.account.Release(int64(len(part)))
		o.changed.Broadcast()
	}
	if o.err != nil {
		o.account.Release(int64(o.pending))
		o.backlog, o.pending = nil, 0
	}
	o.busy.Store(false)
	o.changed.Broadcast()
}

// writePart waits for the client to take a part. The caller holds o.mu, which is released
// during the write.
func (o *output) writePart(part []byte) {
	done := false
	var timer *time.Timer
	timer = time.AfterFunc(o.timeout, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		switch {
		case done:
		case o.restricted(), o.closing && o.stuckSending():
			o.cutOff()
		default:
			timer.Reset(o.timeout)
		}
	})
	o.mu.Unlock()
	o.account.beginOutput()
	_, err := o.conn.Write(part)
	o.account.endOutput()
	o.mu.Lock()
	done = true
	timer.Stop()
	if err != nil && o.err == nil {
		o.err = err
		Abort(o.conn) // wakes the connection's goroutine
	}
}

// Abort closes a connection without waiting for its client. A tls.Conn writes
// when it is closed, so the connection under it is closed instead.
func Abort(conn net.Conn) {
	if wrapper, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = wrapper.NetConn()
	}
	conn.Close()
}

// unread returns the bytes of the backlog.
func (o *output) unread() int {
	if !o.busy.Load() {
		return 0
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.pending
}

// wait returns once everything is written or given up. No command is read after it.
func (o *output) wait() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closing = true
	o.waiting.Store(true)
	for o.busy.Load() {
		o.changed.Wait()
	}
}
