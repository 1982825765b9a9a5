package redis

import (
	"net"
	"runtime"
	"testing"
	"time"

	"shardkv/internal/kv"
)

// starvedBackend takes long over a hang-up, as a node does that has used up its share of the CPU.
type starvedBackend struct{ *fake }

func (b starvedBackend) Conn() Conn { return starvedSession{b.fake.Conn()} }

type starvedSession struct{ Conn }

func (starvedSession) Abandon(func() []kv.Key, bool) func() {
	<-time.After(200 * time.Millisecond)
	return func() {}
}

// fullServer returns a server whose only place belongs to a client with a slow write, sent behind other requests.
func fullServer(t *testing.T, before string) (*Server, *client) {
	t.Helper()
	f := newFake()
	entered, leave := holdFirst(f)
	s := serve(t, f, func(c *Config) { c.Backend = starvedBackend{f} })
	t.Cleanup(func() { close(leave) })
	s.SetMaxConns(1)
	k := dial(t, s)
	k.send(before + frame("INCR", "a"))
	<-entered
	<-time.After(time.Second) // a silence
	return s, k
}

// If this fails, a client that times out and reconnects is refused because of its own old connection.
func TestReconnectGetsThePlaceOfItsHangUp(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs epoll")
	}
	t.Parallel()
	s, old := fullServer(t, "")
	old.Close()
	dial(t, s).matches("PING", "PONG")
}

// If this fails, a client that has closed only its sending half stops the server from accepting.
func TestHalfCloseKeepsItsPlace(t *testing.T) {
	t.Parallel()
	s, reading := fullServer(t, frame("PING"))
	if err := reading.Conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if got := dial(t, s).next(); got != "-ERR max number of clients reached" {
		t.Errorf("another client got %q", got)
	}
}
