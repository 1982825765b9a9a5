package redis

import (
	"bufio"
	"context"
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/changes"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/calltest"
	"shardkv/node/access/acl"
	"shardkv/node/messaging/changefeed"
)

// scriptedStream is one group whose change stream has only what the test sends.
type scriptedStream struct {
	changefeed.Routes
	answers chan changes.Answer
}

func (scriptedStream) Config() shard.Config {
	return shard.Config{Groups: map[shard.GID]shard.Group{1: {}}}
}
func (scriptedStream) Donors() []shard.GID               { return nil }
func (scriptedStream) Leader(shard.GID) (string, string) { return "n", "" }
func (scriptedStream) Changed() <-chan struct{}          { return nil }

func (s scriptedStream) serve(_ context.Context, req changes.Request) (changes.Answer, error) {
	if req.Start {
		return changes.Answer{Shards: []changes.Holding{{Serves: true}, {}}}, nil
	}
	select {
	case a := <-s.answers:
		return a, nil
	default:
		return changes.Answer{}, nil
	}
}

func (s scriptedStream) change(keys ...string) {
	var a changes.Answer
	for _, key := range keys {
		a.Records = append(a.Records, changes.Record{Key: []byte(key)})
	}
	s.answers <- a
}

// serveTracking opens a server whose stream covers the keys with the tag {b}, and not those with {a}.
func serveTracking(t *testing.T, change func(*Config)) (*Server, scriptedStream) {
	stream := scriptedStream{answers: make(chan changes.Answer)}
	feed := changefeed.New(changefeed.Config{Shards: 2, Net: new(calltest.Network).Port("n"), Routes: stream, Serve: stream.serve})
	go feed.Run(t.Context())
	return serve(t, nil, func(c *Config) {
		c.Backend, c.Changes = directBackend{newFake()}, feed
		if change != nil {
			change(c)
		}
	}), stream
}

func dialTracking(t *testing.T, s *Server, options string) *client {
	c := dial(t, s)
	c.ask("HELLO", "3")
	c.matches("CLIENT TRACKING ON "+options, "OK")
	return c
}

// exchange sends a pipeline whose commands are separated by semicolons, and reads replies and pushes.
func (c *client) exchange(pipeline string, want ...string) {
	c.t.Helper()
	if pipeline != "" {
		c.send(strings.ReplaceAll(pipeline, ";", "\r\n") + "\r\n")
	}
	for i := range want {
		if got := readReplyOrPush(c.r); got != want[i] {
			c.t.Fatalf("%s: reply %d is %q, want %q", pipeline, i, got, want[i])
		}
	}
}

func readReplyOrPush(r *bufio.Reader) string {
	n := 1
	if first, _ := r.Peek(1); string(first) == ">" {
		fmt.Fscanf(r, ">%d\r\n", &n)
	}
	items := make([]string, n)
	for i := range items {
		var err error
		if items[i], err = readReply(r); err != nil {
			return err.Error()
		}
	}
	return strings.Join(items, " ")
}

func TestTrackedKeyIsInvalidatedOnce(t *testing.T) {
	s, stream := serveTracking(t, nil)
	c, writer := dialTracking(t, s, ""), dial(t, s)
	c.exchange("MGET {b}1 {b}2 {b}3 {b}4 {b}5", "[_ _ _ _ _]")
	stream.change("{b}1", "{b}other", "{b}1", "{b}2")
	c.exchange("", "invalidate [{b}1]", "invalidate [{b}2]")

	// Writes at this node do not wait for the stream.
	writer.exchange("SET {b}3 v;MULTI;SET {b}4 v;EXEC", "OK", "OK", "QUEUED", "[OK]")
	c.exchange("PING", "invalidate [{b}3]", "invalidate [{b}4]", "PONG")
	c.exchange("SET {b}5 v", "OK", "invalidate [{b}5]")
	expectPart(t, c.ask("INFO", "stats"), "tracking_total_keys:0")
}

func TestUncertainReadsAreInvalidated(t *testing.T) {
	s, stream := serveTracking(t, nil)
	c := dialTracking(t, s, "")
	c.exchange("GET {a}uncovered", "_", "invalidate [{a}uncovered]")
	for _, a := range []changes.Answer{{Records: []changes.Record{{Kind: changes.Flushed}}}, {Lost: true}} {
		c.exchange("GET {b}1", "_")
		stream.answers <- a
		c.exchange("", "invalidate _")
	}
}

func TestOptInAndOptOut(t *testing.T) {
	s, stream := serveTracking(t, nil)
	in, out := dialTracking(t, s, "OPTIN"), dialTracking(t, s, "OPTOUT")
	const reads = "GET {b}1;CLIENT CACHING %[1]s;GET {b}2;GET {b}3;CLIENT CACHING %[1]s;MULTI;GET {b}4;GET {b}5;EXEC;" +
		"CLIENT CACHING %[1]s;EVAL redis.call([[get]],[[{b}6]]) 0;EVAL redis.call([[get]],[[{b}7]]) 0"
	replies := []string{"_", "OK", "_", "_", "OK", "OK", "QUEUED", "QUEUED", "[_ _]", "OK", "_", "_"}
	in.exchange(fmt.Sprintf(reads, "YES"), replies...)
	out.exchange(fmt.Sprintf(reads, "NO"), replies...)
	stream.change("{b}1", "{b}2", "{b}3", "{b}4", "{b}5", "{b}6", "{b}7")
	in.exchange("", "invalidate [{b}2]", "invalidate [{b}4]", "invalidate [{b}5]", "invalidate [{b}6]")
	in.exchange("PING", "PONG")
	out.exchange("", "invalidate [{b}1]", "invalidate [{b}3]", "invalidate [{b}7]")
}

func TestBroadcastObeysPrefixesAndKeyPatterns(t *testing.T) {
	s, stream := serveTracking(t, func(c *Config) {
		c.Users = acl.NewTable([]acl.Account{testAccount("app", acl.Read, "*:app"), testAccount("root", acl.Admin)})
	})
	c, root := dial(t, s), dial(t, s)
	c.ask("HELLO", "3", "AUTH", "app", "pw-app")
	root.ask("AUTH", "root", "pw-root")
	c.matches("CLIENT TRACKING ON REDIRECT 2", "-ERR .* another user")
	c.matches("CLIENT TRACKING ON BCAST PREFIX a PREFIX bb", "OK")
	stream.change("bb:app", "a:app", "a:secret", "b:app", "a:app")
	c.exchange("", "invalidate [a:app bb:app]")
	expectPart(t, c.ask("CLIENT", "INFO"), " flags=tB ")
	c.exchange("CLIENT TRACKINGINFO", "{flags (on bcast) redirect :0 prefixes [a bb]}")
	c.exchange("RESET", "RESET")

	c.ask("HELLO", "3", "AUTH", "root", "pw-root")
	root.matches("CLIENT TRACKING ON BCAST REDIRECT 1", "OK")
	c.ask("AUTH", "app", "pw-app")
	stream.change("a:secret", "a:app")
	c.exchange("", "invalidate [a:app]")
	root.ask("CLIENT", "TRACKING", "OFF")
	expectPart(t, root.ask("INFO"), "tracking_clients:0")
}

func TestRedirectedInvalidations(t *testing.T) {
	s, stream := serveTracking(t, nil)
	receiver := dial(t, s)
	receiver.ask("SUBSCRIBE", "__redis__:invalidate")
	c := dialTracking(t, s, "REDIRECT 1")
	c.exchange("MGET {b}1 {b}2;CLIENT GETREDIR", "[_ _]", ":1")
	stream.change("{b}1")
	receiver.exchange("", "[message __redis__:invalidate [{b}1]]")
	receiver.Close()
	eventually(t, "the receiver is gone", func() bool { return s.Conns() == 1 })
	stream.change("{b}2")
	c.exchange("", "tracking-redir-broken :1")
	c.exchange("CLIENT TRACKINGINFO", "{flags (on broken_redirect) redirect :1 prefixes []}")
	c.Close()
	eventually(t, "the memory is given back", func() bool { return s.Conns() == 0 && s.pool.Used() == 0 })
}

func TestTrackingRefusals(t *testing.T) {
	s, _ := serveTracking(t, nil)
	c := dial(t, s)
	for _, step := range [][2]string{
		{"TRACKING maybe", "-ERR syntax"},
		{"TRACKING ON PREFIX", "-ERR syntax"},
		{"TRACKING ON PREFIX a", "-ERR PREFIX option requires BCAST"},
		{"TRACKING ON REDIRECT 99", "-ERR .* same node"},
		{"TRACKING ON REDIRECT 1 REDIRECT 1", "-ERR .* single other client"},
		{"TRACKING ON OPTIN OPTOUT", "-ERR You can't use both"},
		{"TRACKING ON BCAST OPTIN", "-ERR .* not compatible"},
		{"TRACKING ON BCAST PREFIX a PREFIX ab", "-ERR Prefix 'a' overlaps with another provided prefix 'ab'"},
		{"TRACKING ON BCAST PREFIX " + strings.Repeat("p", 1025), "-ERR .* 1024 prefixes of 1024 bytes"},
		{"TRACKING ON BCAST PREFIX a", "OK"},
		{"TRACKING ON BCAST PREFIX ab", "-ERR Prefix 'ab' overlaps with an existing prefix 'a'"},
		{"TRACKING ON", "-ERR You can't switch BCAST"},
		{"TRACKING OFF", "OK"},
		{"TRACKING ON OPTIN", "OK"},
		{"TRACKING ON OPTOUT", "-ERR You can't switch OPTIN/OPTOUT"},
		{"CACHING NO", "-ERR .* OPTOUT mode"},
	} {
		c.matches("CLIENT "+step[0], step[1])
	}
	c.matches("MULTI", "OK")
	c.matches("CLIENT TRACKING ON", "-ERR .* before MULTI")
}
