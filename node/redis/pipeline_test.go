package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/redis/execute"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/paging"
)

// faultyBackend fails the writes of the key "down", and keeps a failure as the router does.
type faultyBackend struct {
	*fake
	run func(ctx context.Context, r coordinator.Request, tx coordinator.Tx) (kv.Reply, error) // optional
}

func (b faultyBackend) Conn() Conn {
	return &faultySession{directSession: directSession{b.fake.Conn()}, backend: b}
}

type faultySession struct {
	directSession
	backend faultyBackend
	err     error
}

var errEarlier = errors.New("TRYAGAIN earlier")

func (s *faultySession) PipelineErr() error { return s.err }
func (s *faultySession) EndPipeline()       { s.err = nil }

func (s *faultySession) Do(ctx context.Context, cmds []kv.Command, opt execute.Options) []kv.Reply {
	replies := s.directSession.Do(ctx, cmds, opt)
	for i, cmd := range cmds {
		if string(cmd.Args[0]) == "down" {
			replies[i], s.err = kv.ErrorReply("CLUSTERDOWN down"), errEarlier
		}
	}
	return replies
}

func (s *faultySession) Run(ctx context.Context, r coordinator.Request, _ bool) (p kv.Reply, err error) {
	switch {
	case s.err != nil:
		return p, s.err
	case s.backend.run != nil:
		p, err = s.backend.run(ctx, r, s)
	default:
		p, err = r.Body(ctx, s)
	}
	if err != nil {
		s.err = errEarlier
	}
	return p, err
}

func serveFaulty(t *testing.T, b faultyBackend, change func(*Config)) *Server {
	return serve(t, nil, func(c *Config) {
		c.Backend = b
		if change != nil {
			change(c)
		}
	})
}

// pipe sends commands, which semicolons separate, in one write.
func (c *client) pipe(lines string) { c.send(strings.ReplaceAll(lines, ";", "\r\n") + "\r\n") }

// replies holds the next replies to their beginnings.
func (c *client) replies(want ...string) {
	c.t.Helper()
	for i, prefix := range want {
		if got := c.next(); !strings.HasPrefix(got, prefix) {
			c.t.Errorf("reply %d is %q, want %q", i, got, prefix)
		}
	}
}

func TestFailureStopsWhatArrivedMeanwhile(t *testing.T) {
	for _, secure := range []bool{false, true} {
		f := newFake()
		entered, leave := holdFirst(f)
		server, trust := testCertificate(t)
		k := dial(t, serveFaulty(t, faultyBackend{fake: f}, func(c *Config) { c.TLS = map[bool]*tls.Config{true: server}[secure] }))
		if secure {
			k.Conn = tls.Client(k.Conn, trust)
			k.r.Reset(k.Conn)
		}
		k.pipe("SET down 1")
		<-entered
		k.pipe("PUBLISH c m") // loopback has delivered it when the write returns
		k.pipe("EVAL return(1) 0")
		close(leave)
		k.replies("-CLUSTERDOWN", "-TRYAGAIN", "-TRYAGAIN")
		k.matches("PUBLISH c m", ":0")
	}
}

func TestExecWithoutItsWatchStopsThePipeline(t *testing.T) {
	k := dial(t, serveFaulty(t, faultyBackend{fake: newFake()}, nil))
	k.matches("WATCH a", "-TRYAGAIN")
	k.pipe("MULTI;INCR a;EXEC;PUBLISH c m")
	k.replies("OK", "QUEUED", "-TRYAGAIN not executed, because a WATCH", "-TRYAGAIN")
}

func TestChainInDoubtIsNotRepeated(t *testing.T) {
	k := dial(t, serveFaulty(t, faultyBackend{newFake(), func(ctx context.Context, r coordinator.Request, tx coordinator.Tx) (kv.Reply, error) {
		p, _ := r.Body(ctx, tx)
		return p, txn.ErrInDoubt
	}}, nil))
	k.pipe("MULTI;INCR a;EXEC;NOSUCH;INCR a;PUBLISH c m;MULTI;INCR a;EXEC;PING;MULTI;INCR a;EXEC;GET a")
	k.replies("OK", "QUEUED", "-TIMEOUT", "-ERR unknown", "-TIMEOUT", "-TRYAGAIN", "OK", "QUEUED", "-TIMEOUT", "PONG", "OK", "QUEUED", "-TRYAGAIN", "3")
}

// If this fails, a subscriber stays connected and never gets the message of a commit.
func TestCommitInDoubtDisconnectsItsSubscribers(t *testing.T) {
	s := serveFaulty(t, faultyBackend{newFake(), func(ctx context.Context, r coordinator.Request, tx coordinator.Tx) (kv.Reply, error) {
		p, _ := r.Body(ctx, tx)
		return p, txn.ErrInDoubt
	}}, nil)
	for _, channel := range []string{"queued", "scripted", "plain"} {
		dial(t, s).ask("SUBSCRIBE", channel)
	}
	k := dial(t, s)
	k.pipe("MULTI;INCR a;PUBLISH queued m;EXEC;PUBLISH plain m")
	k.replies("OK", "QUEUED", "QUEUED", "-TIMEOUT", "-TRYAGAIN")
	dial(t, s).ask("EVAL", "redis.call('INCR', 'a') redis.call('PUBLISH', 'scripted', 'm')", "0")
	if got := s.config.Broker.Disconnected(); got != 2 {
		t.Errorf("%d subscribers were disconnected, want 2", got)
	}
}

func TestRefusedChainRunsOneByOne(t *testing.T) {
	k := dial(t, serveFaulty(t, faultyBackend{newFake(), func(ctx context.Context, r coordinator.Request, tx coordinator.Tx) (kv.Reply, error) {
		if len(r.Keys) > 1 {
			return kv.Reply{}, errors.New("CLUSTERDOWN down")
		}
		return r.Body(ctx, tx)
	}}, nil))
	k.pipe("MULTI;INCR a;EXEC;MULTI;INCR a;EXEC;PUBLISH c m;SET down 1;INCR a;PUBLISH c m")
	k.replies("OK", "QUEUED", "[:1]", "OK", "QUEUED", "[:2]", ":0", "-CLUSTERDOWN", ":3", "-TRYAGAIN")
}

// slowExec sends a MULTI whose reads take 10 ms each, and returns once they have begun.
// ended gets the error of the transaction.
func slowExec(t *testing.T, reads int, readQueued bool) (k *client, done *atomic.Int64, ended chan error) {
	f, done, ended := newFake(), new(atomic.Int64), make(chan error, 1)
	f.before = func(context.Context) { done.Add(1); <-time.After(10 * time.Millisecond) }
	k = dial(t, serveFaulty(t, faultyBackend{f, func(ctx context.Context, r coordinator.Request, tx coordinator.Tx) (kv.Reply, error) {
		p, err := r.Body(ctx, tx)
		ended <- err
		return p, err
	}}, nil))
	if lines := "MULTI" + strings.Repeat(";GET a", reads); readQueued {
		k.pipe(lines)
		k.read(len("+OK\r\n") + reads*len("+QUEUED\r\n"))
		k.pipe("EXEC")
	} else {
		k.pipe(lines + ";EXEC")
	}
	return k, done, ended
}

func TestHangUpEndsATransaction(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		reads      int
		readQueued bool
		after      int64
	}{"unread replies": {20_000, false, 1}, "unsent replies": {200, false, 0}, "after a silence": {20_000, true, 100},
		"unsent replies after a silence": {400, false, 50}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k, done, ended := slowExec(t, c.reads, c.readQueued)
			for done.Load() < c.after {
				<-time.After(10 * time.Millisecond)
			}
			k.Close()
			select {
			case err := <-ended:
				if err == nil {
					t.Error("it ran to its end")
				}
			case <-time.After(patience):
				t.Errorf("it still runs after %d reads", done.Load())
			}
		})
	}
}

func TestHalfCloseGetsASlowReply(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		reads int
		after int64
	}{"at once": {60, 0}, "after a silence": {100, 50}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k, done, _ := slowExec(t, c.reads, false)
			for done.Load() < c.after {
				<-time.After(10 * time.Millisecond)
			}
			k.Conn.(*net.TCPConn).CloseWrite()
			k.read(len("+OK\r\n") + c.reads*len("+QUEUED\r\n"))
			k.replies("[" + strings.Repeat("_ ", c.reads-1) + "_]")
		})
	}
}

// SADD is a fast command, but not with so many members.
func TestHangUpEndsALargeCommand(t *testing.T) {
	t.Parallel()
	f, ended := newFake(), make(chan struct{})
	var k *client
	f.before = func(ctx context.Context) {
		<-time.After(time.Second) // a silence
		k.Close()
		<-ctx.Done()
		close(ended)
	}
	k = dial(t, serveFaulty(t, faultyBackend{fake: f}, nil))
	k.send(frame(append([]string{"SADD", "set"}, slices.Repeat([]string{strings.Repeat("m", 1000)}, 5000)...)...))
	select {
	case <-ended:
	case <-time.After(patience):
		t.Error("it still runs")
	}
}

// The race detector sees it if the watch for a hang-up flushes while pages are written.
func TestHalfCloseGetsAPagedReply(t *testing.T) {
	t.Parallel()
	const pages = 60
	f := newFake()
	f.before = func(ctx context.Context) {
		sink, head := paging.From(ctx), kv.ArrayOf()
		sink.Begin(nil)
		for i := range pages {
			page := kv.Page{Items: []kv.Reply{{Kind: kv.Bulk, Data: []byte("m")}}, Last: i == pages-1}
			if i == 0 {
				page.Head, page.Len = &head, pages
			}
			if err := sink.Write(page); err != nil {
				t.Error(err)
			}
			<-time.After(10 * time.Millisecond)
		}
	}
	k := dial(t, serveFaulty(t, faultyBackend{fake: f}, nil))
	k.pipe("LRANGE list 0 -1")
	k.Conn.(*net.TCPConn).CloseWrite()
	k.replies("[" + strings.Repeat("m ", pages-1) + "m]")
	k.closed()
}

func TestBlockedClientIsKnownDuringAnOutage(t *testing.T) {
	s := serveFaulty(t, faultyBackend{fake: newFake()}, withWaiters)
	k := dial(t, s)
	k.pipe("PING;BLPOP down 0")
	k.replies("PONG")
	expectPart(t, dial(t, s).ask("INFO", "clients"), "blocked_clients:1")
	s.CloseClients()
	k.closed()
}

// emptyQueues has nothing to pop, and fails the reads that stand in for pops of the key "down".
type emptyQueues struct{ *faultySession }

func (s emptyQueues) FailPipeline() { s.err = errEarlier }

func (s emptyQueues) Do(_ context.Context, cmds []kv.Command, _ execute.Options) []kv.Reply {
	replies := make([]kv.Reply, len(cmds))
	for i, cmd := range cmds {
		if !cmd.IsWrite() && string(cmd.Keys()[0]) == "down" {
			replies[i] = kv.ErrorReply("CLUSTERDOWN down")
		}
	}
	return replies
}

type emptyQueuesBackend struct{ faultyBackend }

func (b emptyQueuesBackend) Conn() Conn { return emptyQueues{b.faultyBackend.Conn().(*faultySession)} }

func TestFailedIdlePollStopsThePipeline(t *testing.T) {
	b := faultyBackend{fake: newFake()}
	k := dial(t, serveFaulty(t, b, func(c *Config) { c.Backend = emptyQueuesBackend{b} }))
	k.ask("RPOP", "jobs")
	k.ask("RPOP", "jobs")
	k.pipe("RPOP down;PING;PUBLISH c m")
	k.replies("-CLUSTERDOWN", "PONG", "-TRYAGAIN")
}
