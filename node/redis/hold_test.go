package redis

import (
	"bufio"
	"context"
	"crypto/tls"
	"net/netip"
	"strings"
	"testing"
	"time"
)

var everybody = []netip.Addr{netip.MustParseAddr("127.0.0.1")}

func sentAway(netip.Addr) (moved, here bool) { return true, false }
func sentHere(netip.Addr) (moved, here bool) { return true, true }
func notMoved(netip.Addr) (moved, here bool) { return false, true }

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
	if writing := s.clients.HoldWrites(held, everybody, sentAway); len(writing) > 0 {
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
		if writing := s.clients.HoldWrites(t.Context(), everybody, sentAway); len(writing) != 1 {
			t.Errorf("with %s, %v are writing", name, writing)
		}
	}
}

func TestHeldWriteIsDroppedOnlyIfItMayBeRepeated(t *testing.T) {
	filler := frame("SET", "k", strings.Repeat("v", 1024))
	for name, c := range map[string]struct {
		outcome      func(netip.Addr) (moved, here bool)
		behind       int // KiB of the pipeline after its first write
		closes, runs bool
	}{
		"closes, but has not moved":     {notMoved, 0, true, true},
		"closes at its new master":      {sentHere, 0, true, false},
		"closes behind a full socket":   {sentAway, 900, true, false},
		"closes behind too much input":  {sentAway, 3000, true, false},
		"stays with a long pipeline":    {sentAway, 900, false, true},
		"sends much to its new master":  {sentHere, 3000, false, true},
		"sends much, but has not moved": {notMoved, 3000, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, newFake(), nil)
			k, reads := greeted(t, s, nil), greeted(t, s, nil)
			held, release := context.WithCancel(t.Context())
			defer release()
			s.clients.HoldWrites(held, everybody, c.outcome)
			sent := frame("SET", "first", "1")
			k.send(sent)
			writer := s.clients.All()[0]
			eventually(t, "the write has arrived", func() bool { return writer.IO.Traffic().Received > int64(len(sent)) })
			k.SetWriteDeadline(time.Now().Add(time.Second)) // The sockets may be too small for all of it.
			k.Write([]byte(strings.Repeat(filler, c.behind)))
			if c.closes {
				k.Close()
			}
			read := int64(min(c.behind, 1000) * len(filler))
			eventually(t, "the node has read ahead", func() bool { return writer.IO.Traffic().Received >= read })
			release()
			if c.runs {
				eventually(t, "the write is executed", func() bool { return reads.ask("EXISTS", "first") == ":1" })
				return
			}
			eventually(t, "the connection is gone", func() bool { return s.Conns() == 1 })
			if got := reads.ask("EXISTS", "first", "k"); got != ":0" {
				t.Errorf("EXISTS answers %q", got)
			}
		})
	}
}

func TestHoldsOverlap(t *testing.T) {
	s := serve(t, newFake(), nil)
	greeted(t, s, nil)
	s.clients.HoldWrites(t.Context(), everybody, sentAway)
	s.clients.HoldWrites(t.Context(), []netip.Addr{netip.IPv6Loopback()}, sentAway)
	if s.clients.HoldOf(s.clients.All()[0]) == nil {
		t.Error("the second hold has ended the first")
	}
}

func TestCensusTellsSubscribersFromConnectionsForData(t *testing.T) {
	for sent, want := range map[string][2]int{
		"SUBSCRIBE +switch-master":    {1, 0},
		"PSUBSCRIBE [-+]sdown":        {1, 0},
		"SUBSCRIBE news":              {0, 1},
		"SENTINEL SENTINELS mymaster": {0, 0},
		"GET k":                       {0, 1},
	} {
		s := serve(t, newFake(), nil)
		dial(t, s).ask(strings.Fields(sent)...)
		subscribed, connected, _ := s.clients.Census([]string{"+sdown", "+switch-master"})
		if got := [2]int{len(subscribed), len(connected)}; got != want {
			t.Errorf("after %s, %v are subscribed and %v connected", sent, subscribed, connected)
		}
	}
}
