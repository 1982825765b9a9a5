package clientio

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

const handshakeTimeout = 5 * time.Second

// tlsSocket is the connection under a tls.Conn. It hands the encrypted records to
// the output, so that a reply takes one non-blocking write and no goroutine.
type tlsSocket struct {
	net.Conn
	out  *output // nil for a client that is refused
	poll bool    // a read that finds nothing does not wait

	// Only the handshake sets these.
	timeout    *time.Timer
	leaveQueue func() // nil unless it has a turn or waits for one
}

// ServerTLS returns the TLS connection over an accepted socket.
func ServerTLS(n net.Conn, config *tls.Config) net.Conn {
	return tls.Server(&tlsSocket{Conn: n}, config)
}

// Read reports an empty poll as a timeout, which crypto/tls does not take for fatal.
func (s *tlsSocket) Read(p []byte) (int, error) {
	s.endTurn()
	if s.poll && !readable(s.out.raw) {
		return 0, os.ErrDeadlineExceeded
	}
	return s.Conn.Read(p)
}

func readable(raw syscall.RawConn) bool {
	_, err := peek(raw)
	return err != syscall.EAGAIN
}

func peek(raw syscall.RawConn) (n int, err error) {
	raw.Control(func(fd uintptr) { n, _, err = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK) })
	return n, err
}

// hungUp says whether the client's input has ended.
func (s *tlsSocket) hungUp() bool {
	if s.out == nil || s.out.raw == nil {
		return false
	}
	n, err := peek(s.out.raw)
	return n <= 0 && err != syscall.EAGAIN
}

func (s *tlsSocket) Write(p []byte) (int, error) {
	if s.out == nil {
		return s.Conn.Write(p)
	}
	return s.out.send(p)
}

// SetWriteDeadline leaves timeouts to the output. crypto/tls sets a deadline in the
// past after its closing alert, which may still be in the backlog.
func (s *tlsSocket) SetWriteDeadline(t time.Time) error {
	if s.out == nil {
		return s.Conn.SetWriteDeadline(t)
	}
	return nil
}

// Handshake completes TLS, if the connection has it, or closes the connection.
func Handshake(ctx context.Context, n net.Conn) error {
	secure, ok := n.(*tls.Conn)
	if !ok {
		return nil
	}
	// A deadline would overwrite that of Conn.Interrupt.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	socket := secure.NetConn().(*tlsSocket)
	socket.timeout = time.AfterFunc(handshakeTimeout, cancel)
	defer socket.timeout.Stop()
	err := secure.HandshakeContext(ctx)
	socket.endTurn()
	if err == nil {
		return nil
	}
	if plain, ok := errors.AsType[tls.RecordHeaderError](err); ok && plain.Conn != nil {
		LastReply(plain.Conn, "-ERR this port speaks TLS: turn it on in the client, as with redis-cli --tls --cacert ca.pem\r\n")
	}
	Abort(n)
	return err
}

// LastReply writes a reply and drops input for a moment, because closing with
// unread input resets the connection and may lose the reply.
func LastReply(n net.Conn, reply string) {
	n.SetWriteDeadline(time.Now().Add(lingerTime))
	io.WriteString(n, reply)
	n.SetReadDeadline(time.Now().Add(briefLinger))
	io.Copy(io.Discard, n)
}
