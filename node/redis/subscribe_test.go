package redis

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/calltest"
	"shardkv/node/messaging/blocking"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/execute"
)

// noRoutes knows no leader, so that nothing wakes a blocked client.
type noRoutes struct{ blocking.Routes }

func (noRoutes) Config() shard.Config                   { return shard.Config{} }
func (noRoutes) Leader(shard.GID) (node, client string) { return "", "" }

func withWaiters(c *Config) {
	c.Waiters = blocking.NewWaiters(context.Background(), new(calltest.Network).Port(""), noRoutes{}, 1000)
}

func expectPart(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %.300q, want %q", got, want)
	}
}

func TestBlockedSubscriberGetsPushesUntilUnblocked(t *testing.T) {
	s := serve(t, newFake(), withWaiters)
	c := dial(t, s)
	c.ask("HELLO", "3")
	other := dial(t, s)
	expect := func(want string) { t.Helper(); expectPart(t, c.read(len(want)), want) }
	for reason, reply := range map[string]string{"TIMEOUT": "_\r\n", "ERROR": "-" + clients.ErrUnblocked.Error() + "\r\n"} {
		c.send("SUBSCRIBE c\r\nBLPOP q 0\r\n")
		expect(">3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")
		expectPart(t, other.ask("CLIENT", "LIST", "TYPE", "pubsub"), "flags=Pb db=0 sub=1 psub=0")
		other.ask("PUBLISH", "c", "x")
		expect(">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nx\r\n")
		expectPart(t, other.ask("CLIENT", "UNBLOCK", "1", reason), "1")
		expect(reply)
	}
}

func TestSlowSubscriberIsDisconnected(t *testing.T) {
	s := serve(t, newFake(), func(c *Config) { withWaiters(c); c.OutputLimit = 1 << 20 })
	slow, publisher, payload := dial(t, s), dial(t, s), strings.Repeat("x", 1<<20)
	slow.ask("SUBSCRIBE", "c")
	for range 40 {
		publisher.ask("PUBLISH", "c", payload)
	}
	expectPart(t, publisher.ask("PING"), "PONG")
	eventually(t, "the subscriber and its memory are gone", func() bool { return s.Conns() == 1 && s.pool.Used() == 0 })
	expectPart(t, publisher.ask("INFO", "stats"), "pubsub_channels:0")
}

func TestPubSubRefusals(t *testing.T) {
	c, long := dial(t, serve(t, newFake(), withWaiters)), strings.Repeat("x", kv.MaxKey+1)
	expectPart(t, c.ask("SUBSCRIBE", "c", long), "a channel may have")
	expectPart(t, c.ask("PUBLISH", long, "x"), "a channel may have")
	expectPart(t, c.ask("PSUBSCRIBE", long[:execute.MaxPattern+1]), "a pattern may have")
	expectPart(t, c.ask(slicesOf("PSUBSCRIBE", 10_002)...), "may subscribe to 10000 patterns")
	c.ask("MULTI")
	expectPart(t, c.ask("SUBSCRIBE", "c"), "not allowed inside a transaction")

	unjoined := dial(t, serve(t, newFake(), func(c *Config) { c.Joined = func() bool { return false } }))
	for _, line := range []string{"SUBSCRIBE c", "PUBLISH c m", "PUBSUB CHANNELS", "SCRIPT FLUSH", "ACL DELUSER u"} {
		expectPart(t, unjoined.ask(strings.Fields(line)...), "TRYAGAIN this node has not joined")
	}
}

// If this fails, a client that asks for too much loses its connection and all that it had.
func TestTooMuchToKeepIsRefused(t *testing.T) {
	for _, command := range []string{"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "WATCH", "CLIENT TRACKING ON BCAST PREFIX"} {
		t.Run(command, func(t *testing.T) {
			s, _ := serveTracking(t, func(c *Config) { withWaiters(c); c.Budget = budgetOf(512 << 10) })
			c, other := dial(t, s), dial(t, s)
			c.ask("HELLO", "3")
			c.ask("SUBSCRIBE", "first")
			var answer string
			for i := 0; i < 1000 && !strings.HasPrefix(answer, "-OOM"); i++ {
				answer = c.ask(append(strings.Fields(command), fmt.Sprintf("%01000d", i))...)
			}
			expectPart(t, answer, "-OOM this node has no memory for more")
			expectPart(t, other.ask("SUBSCRIBE", "small"), "subscribe")

			dial(t, s).ask("PUBLISH", "first", "x")
			message := ">3\r\n$7\r\nmessage\r\n$5\r\nfirst\r\n$1\r\nx\r\n"
			expectPart(t, c.read(len(message)), message)
			c.Close()
			eventually(t, "the memory is given back", func() bool { return s.pool.Used() == 0 })
		})
	}
}

func TestRefusedSubscribeHasNoEffect(t *testing.T) {
	s := serve(t, newFake(), func(c *Config) { withWaiters(c); c.Budget = budgetOf(1 << 20) })
	c := dial(t, s)
	c.ask("SUBSCRIBE", "first")
	many := []string{"SUBSCRIBE"}
	for i := range 20_000 {
		many = append(many, fmt.Sprint(i))
	}
	expectPart(t, c.ask(many...), "-OOM")
	expectPart(t, dial(t, s).ask("CLIENT", "LIST", "TYPE", "pubsub"), "sub=1 psub=0")
	expectPart(t, c.ask("PING"), "pong")
}
