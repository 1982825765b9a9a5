package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/transport/certs"
)

// TLSMode is a step of the rolling switch to TLS. Nodes at adjacent steps can talk.
type TLSMode uint8

// The modes, in the order of the switch.
const (
	TLSOff     TLSMode = iota // plain text only
	TLSAccept                 // accepts both, dials plain text
	TLSPrefer                 // accepts both, dials TLS unless the peer speaks none
	TLSRequire                // TLS only
)

// TLS holds the settings of mutual TLS. The zero value is plain text.
type TLS struct {
	Mode        TLSMode
	Certificate tls.Certificate
	Roots       *x509.CertPool
	PeerNames   []string // see certs.CheckName
}

const (
	handshakeRecord = 0x16 // the first byte of a TLS connection; a preface begins with 's'

	nameWait = dialTimeout / 2 // for gossip to tell of a node that has just started
	namePoll = 20 * time.Millisecond
)

var (
	errTLSOff      = errors.New(`the peer speaks TLS, but tls.peer is "off" here`)
	errTLSRequired = errors.New(`plain text is refused: set tls.peer to "prefer" or "require" on the dialing node`)
	errNoTLS       = errors.New(`the peer hung up during the TLS handshake: check that its tls.peer is not "off"`)
	errTLSChanged  = errors.New("the TLS settings changed during the handshake")
)

// SetTLS replaces the settings, and closes the connections that do not meet the
// new ones: plain text from TLSPrefer on, and peers that are no longer trusted.
func (t *Transport) SetTLS(s TLS) {
	old := t.tls.Swap(&s)
	t.fence.mu.Lock()
	defer t.fence.mu.Unlock()
	for conn := range t.fence.conns {
		if !s.keeps(conn) || s.dropsPeerName(old, conn) {
			conn.Close()
		}
	}
}

func (s *TLS) keeps(conn net.Conn) bool {
	secure, ok := conn.(tlsConn)
	if !ok {
		return s.Mode < TLSPrefer
	}
	return s.Mode != TLSOff && certs.StillTrusted(secure.ConnectionState().PeerCertificates, s.Roots)
}

// dropsPeerName says whether the peer's certificate matched the old peer names, and no longer does.
func (s *TLS) dropsPeerName(old *TLS, conn net.Conn) bool {
	secure, ok := conn.(tlsConn)
	if !ok {
		return false
	}
	leaf := secure.ConnectionState().PeerCertificates[0]
	return certs.MatchesPeerNames(leaf, old.PeerNames) && !certs.MatchesPeerNames(leaf, s.PeerNames)
}

// config is for either end; peerUsage is what the other end's certificate must allow.
func (s *TLS) config(peerUsage x509.ExtKeyUsage) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{s.Certificate},
		SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
		// The default verification wants a host name. VerifyConnection checks the
		// chain instead, and authenticate the node's name.
		InsecureSkipVerify: true, ClientAuth: tls.RequireAnyClientCert,
		VerifyConnection: func(state tls.ConnectionState) error {
			_, err := certs.Verify(state.PeerCertificates, s.Roots, peerUsage)
			return err
		},
	}
}

// serve does the handshake if the dialer begins one. It returns the connection to
// use from now on, and the reader of its preface.
func (s *TLS) serve(conn net.Conn) (net.Conn, io.Reader, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errNotPeer, err)
	}
	whole := io.MultiReader(bytes.NewReader(first), conn)
	switch {
	case first[0] != handshakeRecord:
		return conn, whole, nil
	case s.Mode == TLSOff:
		return nil, nil, errTLSOff
	}
	secure := tls.Server(peekedConn{conn, whole}, s.config(x509.ExtKeyUsageClientAuth))
	if err := secure.Handshake(); err != nil {
		return nil, nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return tlsConn{secure}, secure, nil
}

// dialTLS connects to a node, over TLS if the mode says so.
func (t *Transport) dialTLS(ctx context.Context, s *TLS, node, addr string) (net.Conn, error) {
	conn, err := t.config.Net.Dial(ctx, addr)
	if err != nil || s.Mode < TLSPrefer {
		return conn, err
	}
	secure := tlsConn{tls.Client(conn, s.config(x509.ExtKeyUsageServerAuth))}
	if err = secure.HandshakeContext(ctx); err == nil {
		err = t.authenticate(s, secure, node)
	}
	if err == nil {
		return secure, nil
	}
	conn.Close()
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		if s.Mode == TLSPrefer {
			return t.config.Net.Dial(ctx, addr)
		}
		err = errNoTLS
	}
	err = fmt.Errorf("node %s at %s: %w", node, addr, err)
	if ctx.Err() == nil {
		t.warnings.warn("tls "+node, "no TLS connection to a peer", err)
	}
	return nil, err
}

// authenticate checks that the other end of conn may act as the node with that id.
func (t *Transport) authenticate(s *TLS, conn net.Conn, node string) error {
	secure, ok := conn.(tlsConn)
	switch {
	case !ok && s.Mode == TLSRequire:
		return errTLSRequired
	case !ok:
		return nil
	}
	ctx, cancel := context.WithTimeout(t.ctx, nameWait)
	defer cancel()
	for {
		if name := t.config.NameOf(node); name != "" {
			return certs.CheckName(secure.ConnectionState().PeerCertificates[0], name, s.PeerNames)
		}
		if !wake.Sleep(ctx, namePoll) {
			return fmt.Errorf("gossip has not told of node %s, so its certificate cannot be checked", node)
		}
	}
}

// tlsConn closes without TLS's closing alert, which may block while a lock is
// held. Every message carries its length, so truncation is detected anyway.
type tlsConn struct{ *tls.Conn }

func (c tlsConn) Close() error { return c.NetConn().Close() }

// peekedConn replays the bytes that were read to tell TLS from plain text.
type peekedConn struct {
	net.Conn
	whole io.Reader
}

func (c peekedConn) Read(p []byte) (int, error) { return c.whole.Read(p) }
