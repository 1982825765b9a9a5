package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"
)

const (
	handshakeTimeout = 5 * time.Second
	maxRefusals      = 16 // TLS clients beyond the limit that are told so at once; more are just closed
)

// tlsSocket is the connection under a tls.Conn. It hands the encrypted records to
// the output, so that a reply takes one non-blocking write and no goroutine.
type tlsSocket struct {
	net.Conn
	out *output // nil for a client that is refused
}

func serverTLS(n net.Conn, config *tls.Config) net.Conn {
	return tls.Server(&tlsSocket{Conn: n}, config)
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

// handshake completes TLS, if the connection has it, or closes the connection.
func (s *Server) handshake(n net.Conn) bool {
	secure, ok := n.(*tls.Conn)
	if !ok {
		return true
	}
	// A deadline would overwrite that of conn.interrupt.
	ctx, cancel := context.WithTimeout(s.ctx, handshakeTimeout)
	defer cancel()
	err := secure.HandshakeContext(ctx)
	if err == nil {
		return true
	}
	s.config.Log.Debug("client port: TLS handshake failed", "client", n.RemoteAddr(), "reason", err)
	if plain, ok := errors.AsType[tls.RecordHeaderError](err); ok && plain.Conn != nil {
		lastReply(plain.Conn, "-ERR this port speaks TLS: turn it on in the client, as with redis-cli --tls --cacert ca.pem\r\n")
	}
	abort(n)
	return false
}

// refuseFull turns away a client beyond the limit. The accept loop must not wait
// for a handshake.
func (s *Server) refuseFull(n net.Conn) {
	const reply = "-ERR max number of clients reached\r\n"
	if s.config.TLS == nil {
		n.SetDeadline(time.Now().Add(acceptPause))
		io.WriteString(n, reply)
		n.Close()
		return
	}
	if s.refusing.Load() >= maxRefusals {
		abort(n)
		return
	}
	s.refusing.Add(1)
	s.running.Go(func() {
		defer s.refusing.Add(-1)
		if s.handshake(n) {
			lastReply(n, reply)
			abort(n)
		}
	})
}

// lastReply writes a reply and drops input for a moment, because closing with
// unread input resets the connection and may lose the reply.
func lastReply(n net.Conn, reply string) {
	n.SetWriteDeadline(time.Now().Add(lingerTime))
	io.WriteString(n, reply)
	n.SetReadDeadline(time.Now().Add(lingerAtClose))
	io.Copy(io.Discard, n)
}
