package redis

import (
	"context"
	"net/netip"
	"testing"
)

func everybody(netip.Addr) bool { return true }

// greeted returns a connection that has had a reply, as those of Sentinel clients have.
func greeted(t *testing.T, s *Server) *client {
	k := dial(t, s)
	k.ask("PING")
	return k
}

func TestHeldWriteRunsOnlyIfItsClientStays(t *testing.T) {
	s := serve(t, newFake(), nil)
	stays, leaves, reads := greeted(t, s), greeted(t, s), greeted(t, s)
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
	if got := dial(t, s).ask("SET", "first", "1"); got != "OK" {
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
		greeted(t, s).send(sent)
		eventually(t, "the write has begun", s.clients.All()[0].Writing.Load)
		if writing := s.clients.HoldWrites(t.Context(), everybody); len(writing) != 1 {
			t.Errorf("with %s, %v are writing", name, writing)
		}
	}
}
