package redis

import (
	"crypto/tls"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
)

func TestLateReaderIsKept(t *testing.T) {
	overTLS(t, func(t *testing.T, _ *Server, _ *fake, k *client) {
		value := strings.Repeat("v", 500_000)
		k.send(frame("ECHO", value))
		<-time.After(time.Hour)
		if k.next() != value {
			t.Error("wrong reply")
		}
	})
}

func TestKilledClientIsNotKeptForItsReplies(t *testing.T) {
	overTLS(t, func(t *testing.T, s *Server, _ *fake, k *client) {
		k.send(frame("ECHO", strings.Repeat("v", 500_000)))
		synctest.Wait()
		s.CloseClients()
		<-time.After(2 * WriteTimeout)
		if n := s.pool.Used(); n != 0 {
			t.Errorf("%d bytes are held", n)
		}
	})
}

// If this fails, the node waits for the client to read, and the client for the node.
func TestWholePipelineBeyondTheOutputLimit(t *testing.T) {
	const pairs = 30
	value := strings.Repeat("v", 1_000_000)
	server, trust := testCertificate(t)
	for _, secure := range []*tls.Config{nil, server} {
		f := newFake()
		f.data["a"] = kv.Value{Data: []byte(value)}
		k := dial(t, serve(t, f, func(c *Config) { c.OutputLimit, c.TLS = 1<<20, secure }))
		if secure != nil {
			k.Conn = tls.Client(k.Conn, trust)
			k.r.Reset(k.Conn)
		}
		for range pairs {
			k.send(frame("GET", "a") + frame("SET", "a", value))
		}
		for i := range pairs {
			if k.next() != value || k.next() != "OK" {
				t.Fatalf("the replies to pair %d are wrong", i)
			}
		}
	}
}

func TestCommandPassesAnUnreadMessage(t *testing.T) {
	s := serve(t, newFake(), withWaiters)
	slow, publisher := dial(t, s), dial(t, s)
	slow.ask("SUBSCRIBE", "c")
	expectPart(t, publisher.ask("PUBLISH", "c", strings.Repeat("x", 8_000_000)), ":1")
	slow.send(frame("UNSUBSCRIBE"))
	eventually(t, "it is executed", func() bool { return publisher.ask("PUBSUB", "CHANNELS") == "[]" })
}
