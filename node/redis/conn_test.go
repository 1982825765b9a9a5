package redis

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/node/redis/clientio"
)

// holdFirst makes the first data command wait. entered is closed once it does.
func holdFirst(f *fake) (entered, leave chan struct{}) {
	entered, leave = make(chan struct{}), make(chan struct{})
	first := make(chan struct{}, 1)
	first <- struct{}{}
	f.before = func(context.Context) {
		select {
		case <-first:
			close(entered)
			<-leave
		default:
		}
	}
	return entered, leave
}

// If this fails, what follows a slow command overtakes it, or other clients wait for it.
func TestSlowCommandHoldsOnlyItsOwn(t *testing.T) {
	for name, c := range map[string]struct{ next, want string }{
		"data":     {frame("INCR", "a"), ":2"},
		"local":    {frame("PING"), "PONG"},
		"pipeline": {frame("GET", "a") + frame("PING"), "1"},
		"broken":   {"*x\r\n", "-ERR Protocol error: invalid multibulk length"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake()
			entered, leave := holdFirst(f)
			s := serve(t, f, nil)
			slow, other := dial(t, s), dial(t, s)
			slow.send(frame("INCR", "a"))
			<-entered
			slow.send(c.next)
			slow.Conn.(*net.TCPConn).CloseWrite()
			for range 100 {
				if got := other.ask("GET", "a"); got != "_" {
					t.Fatalf("meanwhile a is %s", got)
				}
			}
			close(leave)
			if first, second := slow.next(), slow.next(); first != ":1" || second != c.want {
				t.Errorf("replies %q, %q", first, second)
			}
		})
	}
}

// If this fails, a client gets another's reply, or its own in another's protocol.
func TestRepliesOfManyClients(t *testing.T) {
	const clients, rounds = 150, 10
	f, reg := newFake(), prometheus.NewRegistry()
	s := serve(t, f, func(c *Config) { c.Registerer = reg })
	all := make([]*client, clients)
	value := func(i int) string { return strings.Repeat(fmt.Sprint(i, ";"), 1+i*i%2000) }
	for i := range all {
		all[i] = dial(t, s)
		all[i].ask("HELLO", fmt.Sprint(2+i%2))
		all[i].ask("SET", fmt.Sprint(i), value(i))
	}
	var arrived sync.WaitGroup // so that they are answered together
	f.before = func(context.Context) { arrived.Done(); arrived.Wait() }
	ask := func(command func(i int) string, want func(i int) string) {
		arrived.Add(clients)
		for i, k := range all {
			k.send(command(i))
		}
		for i, k := range all {
			if got := k.read(len(want(i))); got != want(i) {
				t.Fatalf("client %d read %.40q, want %.40q", i, got, want(i))
			}
		}
	}
	for range rounds {
		ask(func(i int) string { return frame("GET", fmt.Sprint(i)) },
			func(i int) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(value(i)), value(i)) })
		ask(func(int) string { return frame("GET", "none") },
			func(i int) string { return []string{"$-1\r\n", "_\r\n"}[i%2] })
	}
	if n := values(t, reg)["shardkv_redis_command_duration_seconds get"]; n != 2*clients*rounds {
		t.Errorf("%v GETs were counted", n)
	}
}

// If this fails, a client that does not read holds up others, or loses replies.
func TestSingleCommandsOfAClientThatDoesNotRead(t *testing.T) {
	const times = 300
	f := newFake()
	s := serve(t, f, func(c *Config) { c.OutputLimit = 64 << 10 })
	deaf, other := dial(t, s), dial(t, s)
	value := strings.Repeat("v", clientio.LargeReply/2)
	other.ask("SET", "a", value)
	for range times {
		deaf.send(frame("GET", "a"))
		if other.ask("GET", "a") != value {
			t.Fatal("wrong reply")
		}
	}
	for i := range times {
		if deaf.next() != value {
			t.Fatalf("reply %d is wrong", i)
		}
	}
}

// holdAll makes data commands wait until leave is closed. entered returns once n of them do.
func holdAll(t *testing.T, f *fake, n int) (entered func(), leave chan struct{}) {
	var waiting atomic.Int64
	leave = make(chan struct{})
	f.before = func(context.Context) { waiting.Add(1); <-leave }
	return func() { eventually(t, "all commands wait", func() bool { return waiting.Load() == int64(n) }) }, leave
}

// If this fails, clients that are gone before their replies cost the others theirs, or stay for ever.
func TestRepliesToClientsThatAreGone(t *testing.T) {
	const clients = 40
	f := newFake()
	entered, leave := holdAll(t, f, clients)
	s := serve(t, f, nil)
	all := make([]*client, clients)
	for i := range all {
		all[i] = dial(t, s)
		all[i].send(frame("INCRBY", fmt.Sprint(i), fmt.Sprint(i)))
	}
	entered()
	for i := 0; i < clients; i += 2 {
		all[i].Conn.(*net.TCPConn).SetLinger(0) // a reset, so that the write fails
		all[i].Close()
	}
	close(leave)
	for i := 1; i < clients; i += 2 {
		if got := all[i].next(); got != fmt.Sprint(":", i) {
			t.Errorf("client %d read %s", i, got)
		}
	}
	eventually(t, "half of the connections are left", func() bool {
		return strings.Contains(all[1].ask("INFO", "clients"), fmt.Sprintf("connected_clients:%d\r", clients/2))
	})
}

func TestLowerAdmissionKeepsOpenConnections(t *testing.T) {
	s := serve(t, newFake(), nil)
	oldest, newest := dial(t, s), dial(t, s)
	newest.ask("PING")
	s.LimitConns(1, 2)
	if got := dial(t, s).next(); got != "-ERR max number of clients reached" {
		t.Errorf("another client got %q", got)
	}
	oldest.matches("CONFIG GET maxclients", `\[maxclients 1]`)
	newest.matches("PING", "PONG")
}

func TestLowerLimitEndsTheNewest(t *testing.T) {
	f := newFake()
	entered, leave := holdFirst(f)
	s := serve(t, f, nil)
	oldest, newest := dial(t, s), dial(t, s)
	newest.send(frame("INCR", "a"))
	<-entered
	s.SetMaxConns(1)
	close(leave)
	if got := newest.next(); got != ":1" {
		t.Errorf("the reply in flight is %q", got)
	}
	newest.closed()
	if got := dial(t, s).next(); got != "-ERR max number of clients reached" {
		t.Errorf("another client got %q", got)
	}
	if got := oldest.ask("CONFIG", "GET", "maxclients"); got != "[maxclients 1]" {
		t.Error(got)
	}
}
