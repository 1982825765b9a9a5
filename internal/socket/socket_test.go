package socket

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// pair returns both ends of a connection.
func pair(t *testing.T) (a, b *conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	wrap := func(c net.Conn, err error) *conn {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(time.Minute))
		return Wrap(c).(*conn)
	}
	return wrap(net.Dial("tcp", l.Addr().String())), wrap(l.Accept())
}

// overfull is more than the kernel buffers for a connection.
const overfull = 64 << 20

// If this fails, what takes many calls arrives changed, or its end is not noticed.
func TestStream(t *testing.T) {
	a, b := pair(t)
	sent := make([]byte, overfull)
	rand.Read(sent)
	go func() {
		defer a.Close()
		if n, err := a.Write(sent); n != len(sent) || err != nil {
			t.Errorf("wrote %d bytes: %v", n, err)
		}
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("read %d bytes: %v", len(got), err)
	}
}

// If this fails, who waits for a peer cannot tell why that ended, or it never does.
func TestErrors(t *testing.T) {
	a, b := pair(t)
	expect := func(what string, call func([]byte) (int, error), want error) {
		t.Helper()
		if _, err := call(make([]byte, overfull)); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
	a.SetDeadline(time.Now().Add(20 * time.Millisecond))
	expect("nobody writes", a.Read, os.ErrDeadlineExceeded)
	a.SetDeadline(time.Now().Add(20 * time.Millisecond))
	expect("nobody reads", a.Write, os.ErrDeadlineExceeded)
	a.SetDeadline(time.Now().Add(time.Minute))
	b.SetLinger(0)
	b.Close()
	expect("closed here", b.Read, net.ErrClosed)
	expect("reset", a.Read, syscall.ECONNRESET)
	expect("after a reset", a.Write, syscall.EPIPE)
}
