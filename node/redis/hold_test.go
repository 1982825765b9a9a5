package redis

import (
	"bufio"
	"context"
	"crypto/tls"
	"net/netip"
	"testing"
)

func everybody(netip.Addr) bool { return true }

// dialWith uses TLS unless trust is nil.
func dialWith(t *testing.T, s *Server, trust *tls.Config) *client {
	k := dial(t, s)
	if trust == nil {
		return k
	}
	conn := tls.Client(k.Conn, trust)
	return &client{conn, t, bufio.NewReader(conn)}
}

// greeted returns a connection that has had a reply, as those of Sentinel clients have.
func greeted(t *testing.T, s *Server, trust *tls.Config) *client {
	k := dialWith(t, s, trust)
	k.ask("PING")
	return k
}

func TestHeldWriteRunsOnlyIfItsClientStays(t *testing.T) {
	t.Run("plain", func(t *testing.T) { testHeldWrites(t, nil, nil) })
	server, trust := testCertificate(t)
	t.Run("TLS", func(t *testing.T) { testHeldWrites(t, server, trust) })
}

func testHeldWrites(t *testing.T, server, trust *tls.Config) {
	s := serve(t, newFake(), func(c *Config) { c.TLS = server })
	stays, leaves, reads := greeted(t, s, trust), greeted(t, s, trust), greeted(t, s, trust)
	held, release := context.WithCancel(t.Context())
	defer release()
	if writing := s.clients.HoldWrites(held, everybody); len(writing) > 0 {
		t.Fatalf("%v are writing", writing)
	}
	stays.pipe("SET stays 1")
	leaves.pipe("SET leaves 1")
	leaves.Close()
	if got := reads.ask("EXISTS", "stays", "leaves"); got != ":0" {
		t.Errorf("during the hold, EXISTS answers %q", got)
	}
	if got := dialWith(t, s, trust).ask("SET", "first", "1"); got != "OK" {
		t.Errorf("the first command of a connection gets %q", got)
	}
	release()
	if got := stays.next(); got != "OK" {
		t.Errorf("after the hold, SET answers %q", got)
	}
	eventually(t, "the closed connection is gone", func() bool { return s.Conns() == 3 })
	if got := reads.ask("EXISTS", "leaves"); got != ":0" {
		t.Errorf("the write of a client that has left was executed: %q", got)
	}
}

func TestHoldReportsWritesInFlight(t *testing.T) {
	for name, sent := range map[string]string{
		"a blocked pop":      frame("BLPOP", "jobs", "0"),
		"half of a pipeline": frame("SET", "a", "1") + "*3\r\n$3\r\nSET",
	} {
		s := serve(t, newFake(), withWaiters)
		greeted(t, s, nil).send(sent)
		eventually(t, "the write has begun", s.clients.All()[0].Writing.Load)
		if writing := s.clients.HoldWrites(t.Context(), everybody); len(writing) != 1 {
			t.Errorf("with %s, %v are writing", name, writing)
		}
	}
}
