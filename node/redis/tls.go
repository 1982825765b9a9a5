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
