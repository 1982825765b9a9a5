package redis

import (
	"bufio"
	"crypto/tls"
	"net"
	"strings"
	"testing"

	"shardkv/internal/tooling/certtest"
)

func TestTLSClientBeyondTheLimitIsTold(t *testing.T) {
	ca := certtest.New(t)
	s := serve(t, newFake(), func(c *Config) {
		c.MaxConns, c.TLS = 1, &tls.Config{Certificates: []tls.Certificate{ca.Issue("a", certtest.Year)}}
	})
	for range 2 { // one takes the only place, and one stalls while it is refused
		silent, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
	}
	conn, err := tls.Dial("tcp", s.Addr().String(), &tls.Config{RootCAs: ca.Roots})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	k := &client{conn, t, bufio.NewReader(conn)}
	if got := k.next(); !strings.Contains(got, "max number of clients") {
		t.Errorf("got %q", got)
	}
}

func TestTLSRepliesBeyondTheSocketBuffer(t *testing.T) {
	ca := certtest.New(t)
	s := serve(t, newFake(), func(c *Config) { c.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue("a", certtest.Year)}} })
	conn, err := tls.Dial("tcp", s.Addr().String(), &tls.Config{RootCAs: ca.Roots})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const n = 800
	k, text := &client{conn, t, bufio.NewReader(conn)}, strings.Repeat("v", 10_000)
	k.send(strings.Repeat(frame("ECHO", text), n) + frame("QUIT"))
	for i := range n {
		if got := k.next(); !strings.Contains(got, text) {
			t.Fatalf("reply %d is %.40q", i, got)
		}
	}
	if got := k.next(); got != "OK" {
		t.Errorf("QUIT: %.40q", got)
	}
	k.closed()
}
