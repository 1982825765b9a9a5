package redis

import (
	"context"
	"net"
	"net/netip"
	"runtime"
	"strconv"
	"testing"
	"time"

	"shardkv/node/messaging/pubsub"
)

type departingBackend struct {
	Backend
	sendsAway bool
}

func (b departingBackend) SendsAway(netip.Addr) bool { return b.sendsAway }

func serveDeparting(t *testing.T, f *fake, sendsAway bool) *Server {
	return serve(t, f, func(c *Config) {
		withWaiters(c)
		c.Backend = departingBackend{faultyBackend{fake: f}, sendsAway}
	})
}

// popAfterHalfClose returns for how long a stalled pop goes on.
func popAfterHalfClose(t *testing.T, sendsAway bool) time.Duration {
	f := newFake()
	cutOff, cancel := context.WithCancel(t.Context())
	defer cancel()
	f.before = func(ctx context.Context) {
		<-ctx.Done()
		cancel()
	}
	k := dial(t, serveDeparting(t, f, sendsAway))
	start := time.Now()
	k.pipe("BLPOP jobs 0")
	k.Conn.(*net.TCPConn).CloseWrite()
	<-cutOff.Done()
	return time.Since(start)
}

func TestPopOutlastsOnlyAClientThatIsSentAway(t *testing.T) {
	const grace = 250 * time.Millisecond
	if took := popAfterHalfClose(t, true); took < grace {
		t.Errorf("the pop is cut off after %v", took)
	}
	// A busy machine can delay a single attempt.
	eventually(t, "another client's pop ends at once", func() bool { return popAfterHalfClose(t, false) < grace })
}

// Both events end the subscriptions, each in its own goroutine.
func TestSubscriberHangsUpWhileItsNodeLeaves(t *testing.T) {
	const channels = 50_000
	s := serveDeparting(t, newFake(), true)
	k := dial(t, s)
	k.ask("CLIENT", "SETINFO", "LIB-NAME", "node-redis")
	k.ask("CLUSTER", "SLOTS")
	args := []string{"SSUBSCRIBE"}
	for i := range channels {
		args = append(args, strconv.Itoa(i))
	}
	k.send(frame(args...))
	for range channels {
		k.next()
	}
	subscriber := s.clients.All()[0].Subscriber.Load()

	k.Close()
	for subscriber.Count(pubsub.ShardChannel) == channels {
		runtime.Gosched()
	}
	s.shared.Node.Leave()
	eventually(t, "the client and its memory are gone", func() bool { return s.Conns() == 0 && s.pool.Used() == 0 })
	if n := subscriber.Count(pubsub.ShardChannel); n != 0 {
		t.Errorf("%d subscriptions are counted", n)
	}
}
