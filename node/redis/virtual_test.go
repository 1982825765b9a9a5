package redis

import (
	"bufio"
	"crypto/tls"
	"net"
	"syscall"
	"testing"

	"shardkv/internal/base/sockets"
	"shardkv/internal/tooling/memnet"
)

// serveInMemory is serve for a test in virtual time, with a client that is connected. It uses
// TLS, since the server would read plain text straight from the descriptor.
func serveInMemory(t *testing.T, f *fake, change func(*Config)) (*Server, *client) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	silent, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(err)
	t.Cleanup(func() { silent.Close() })
	raw, err := silent.SyscallConn()
	must(err)
	host := quietHost{memnet.New().Host("127.0.0.1:0"), quietDescriptor{raw}}
	server, trust := testCertificate(t)
	s := serveWith(sockets.Replace(t.Context(), host), t, f, func(c *Config) {
		c.TLS = server
		change(c)
	})
	n, err := host.Dial(t.Context(), s.Addr().String())
	must(err)
	t.Cleanup(func() { n.Close() })
	secure := tls.Client(n, trust)
	return s, &client{secure, t, bufio.NewReader(secure)}
}

// quietDescriptor has nothing to read, and leaves every write to its connection. The server
// asks a descriptor whether a client is stuck in sending, and without one assumes that it is.
type quietDescriptor struct{ syscall.RawConn }

func (quietDescriptor) Write(func(uintptr) bool) error { return nil }

// quietHost gives a quietDescriptor to each connection that it accepts.
type quietHost struct {
	memnet.Host
	raw quietDescriptor
}

func (h quietHost) Listen(addr string) (net.Listener, error) {
	l, err := h.Host.Listen(addr)
	return quietListener{l, h.raw}, err
}

type quietListener struct {
	net.Listener
	raw quietDescriptor
}

func (l quietListener) Accept() (net.Conn, error) {
	n, err := l.Listener.Accept()
	return quietConn{n, l.raw}, err
}

type quietConn struct {
	net.Conn
	raw quietDescriptor
}

func (c quietConn) SyscallConn() (syscall.RawConn, error) { return c.raw, nil }
