// Package socket reads and writes sockets at the least cost.
//
// Go's sockets never block, yet its runtime prepares for that at each call: it wakes its
// monitor, which gives the processor to another thread if the kernel runs the receiver
// first. The calls here leave the runtime out, and the kernel's layer for files too.
//
// Replies to many clients may share one call (WriteTogether): the kernel is entered once, and
// no client that is woken interrupts the rest.
//
// It must not know what is sent.
package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// maxCall is how many bytes one call copies: the garbage collector cannot stop it.
const maxCall = 256 << 10

// conn is a TCP connection whose Read and Write use those of this package.
type conn struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
}

// transfer is the Read or the Write under way. It is kept so that none allocates.
type transfer struct {
	sync.Mutex
	step func(fd uintptr) (done bool)
	buf  []byte
	n    int
	err  error
}

// Wrap returns a connection that behaves as c does; c itself unless it is TCP.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	w := &conn{TCPConn: tcp, raw: raw}
	w.in.step, w.out.step = w.in.read, w.out.write
	return w
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.in.run("read", p, c.raw.Read)
	if n == 0 && err == nil && len(p) > 0 {
		err = io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) { return c.out.run("write", p, c.raw.Write) }

// run has poll call step each time the socket is ready, until that is done with p.
func (t *transfer) run(name string, p []byte, poll func(func(uintptr) bool) error) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	t.Lock()
	defer t.Unlock()
	t.buf, t.n, t.err = p, 0, nil
	err := poll(t.step)
	t.buf = nil
	if err == nil {
		err = os.NewSyscallError(name, t.err)
	}
	return t.n, err
}

func (t *transfer) read(fd uintptr) (done bool) {
	t.n, t.err = Read(fd, t.buf)
	return t.err != syscall.EAGAIN
}

func (t *transfer) write(fd uintptr) (done bool) {
	n, err := Write(fd, t.buf[t.n:])
	t.n, t.err = t.n+n, err
	return err != syscall.EAGAIN
}

// Read reads what has arrived at a non-blocking socket: syscall.EAGAIN if nothing has, 0
// and no error at the end of the stream.
func Read(fd uintptr, p []byte) (int, error) {
	for {
		if n, err := receive(fd, p); err != syscall.EINTR {
			return max(n, 0), err
		}
	}
}

// Write writes as much as a non-blocking socket takes; syscall.EAGAIN if that is not all.
func Write(fd uintptr, p []byte) (written int, err error) {
	for written < len(p) {
		n, err := send(fd, p[written:])
		if err != nil && err != syscall.EINTR {
			return written, err
		}
		written += max(n, 0)
	}
	return written, nil
}
