package redis

import (
	"context"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/testsize"
	"shardkv/node/redis/execute"
	"shardkv/node/router/walkscope"
)

func TestConfigReportsEveryFault(t *testing.T) {
	_, err := Open(context.Background(), Config{MaxConns: -1})
	for _, want := range []string{"address", "backend", "log", "replies of all clients", "negative"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not name the %s", err, want)
		}
	}
}

// Close lets replies in flight out and refuses what comes later.
func TestCloseDeliversReplies(t *testing.T) {
	f := newFake()
	entered, leave := holdFirst(f)
	s := serve(t, f, nil)
	idle, busy := dial(t, s), dial(t, s)
	if idle.ask("PING") != "PONG" {
		t.Fatal("no answer")
	}
	busy.send(frame("SET", "a", "1"))
	<-entered
	closed := make(chan error, 1)
	go func() { closed <- s.Close() }()
	idle.closed()
	if _, err := net.Dial("tcp", s.Addr().String()); err == nil {
		t.Error("a closing server still accepts")
	}
	close(leave)
	if got := busy.next(); got != "OK" {
		t.Errorf("the reply in flight is %q", got)
	}
	busy.closed()
	if err := <-closed; err != nil {
		t.Error(err)
	}
	if err := s.Close(); err != nil {
		t.Errorf("closing again: %v", err)
	}
	if f.conns != 0 {
		t.Errorf("%d connections of the backend left open", f.conns)
	}
}

// Close ends within its bound though the backend does not return by itself.
func TestCloseByForce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		entered := make(chan struct{})
		f.before = func(ctx context.Context) { close(entered); <-ctx.Done() }
		const drain = 50 * time.Millisecond
		s, k := serveInMemory(t, f, func(c *Config) { c.DrainTimeout = drain })
		k.send(frame("SET", "a", "1"))
		<-entered
		start := time.Now()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if took := time.Since(start); took < drain || took > drain+hurryTime {
			t.Errorf("closing took %v", took)
		}
	})
}

// onePage is a Backend whose Scan hands out its own slice, in which the server clears the
// places of the keys that it drops.
type onePage struct {
	*fake
	keys    [][]byte
	scanned chan struct{}
}

func (p onePage) Scan(context.Context, walkscope.Shards, uint64, execute.ScanOptions) (uint64, [][]byte, error) {
	close(p.scanned)
	return 0, p.keys, nil
}

// A SCAN whose pattern takes long to compare does not hold up the end. All keys match, and to
// compare them takes many seconds of CPU, so a busy host only makes the end come earlier in the page.
func TestCloseDuringScan(t *testing.T) {
	key := []byte(strings.Repeat("a", 8000) + "b")
	page := onePage{newFake(), slices.Repeat([][]byte{key}, 2000), make(chan struct{})}
	s := serve(t, page.fake, func(c *Config) {
		c.Backend = page
		c.DrainTimeout = 50 * time.Millisecond
	})
	k := dial(t, s)
	slow := "*[" + strings.Repeat("b", execute.MaxPattern-3) + "]"
	if got := k.ask("SCAN", "0", "MATCH", slow+"b"); got != "-ERR pattern of 1025 bytes, at most 1024 are allowed" {
		t.Errorf("a long pattern: %.200s", got)
	}
	k.send(frame("SCAN", "0", "COUNT", "10000", "MATCH", slow))
	<-page.scanned
	s.Close()
	dropped := slices.IndexFunc(page.keys, func(key []byte) bool { return key == nil })
	if dropped < 0 || dropped > len(page.keys)/2 {
		t.Errorf("the server compared most keys before it closed: the first that it dropped is %d", dropped)
	}
}

func TestConnectionLimit(t *testing.T) {
	s := serve(t, newFake(), func(c *Config) { c.MaxConns = 2 })
	a, b := dial(t, s), dial(t, s)
	if a.ask("PING") != "PONG" || b.ask("PING") != "PONG" {
		t.Fatal("no answer")
	}
	third := dial(t, s)
	if got := third.next(); got != "-ERR max number of clients reached" {
		t.Errorf("the third got %q", got)
	}
	third.closed()
	a.Close()
	eventually(t, "room for another connection", func() bool {
		n, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			return false
		}
		defer n.Close()
		n.Write([]byte("PING\r\n"))
		reply := make([]byte, 7)
		n.SetReadDeadline(time.Now().Add(patience))
		_, err = n.Read(reply)
		return err == nil && string(reply) == "+PONG\r\n"
	})
}

// A client that writes without reading is held to the memory of the pool and cut off
// after the write timeout; others don't notice.
func TestSlowReaderIsCutOff(t *testing.T) {
	f := newFake()
	f.data["big"] = kv.Value{Data: make([]byte, 100_000)}
	reg := prometheus.NewRegistry()
	s := serve(t, f, func(c *Config) { c.Budget, c.WriteTimeout, c.Registerer = budgetOf(2<<20), 200*time.Millisecond, reg })
	k := dial(t, s)
	other := dial(t, s)
	var peak uint64
	writing := make(chan error, 1)
	go func() {
		var err error
		for err == nil { // 100 MB of replies a round
			_, err = k.Write([]byte(strings.Repeat(frame("GET", "big"), 1000)))
		}
		writing <- err
	}()
	for cut := false; !cut; {
		select {
		case <-writing:
			cut = true
		case <-time.After(10 * time.Millisecond):
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			peak = max(peak, m.HeapInuse)
			if other.ask("PING") != "PONG" {
				t.Fatal("another client is not served")
			}
		}
	}
	if peak > 100<<20 {
		t.Errorf("the heap grew to %d MiB", peak>>20)
	}
	eventually(t, "the connection is gone", func() bool { return len(s.clients.All()) == 1 })
	if n := values(t, reg)["shardkv_redis_slow_readers_total"]; n != 1 {
		t.Errorf("%v slow readers counted", n)
	}
}

// Large replies are made as the client reads them: of a pipeline of them, which
// nobody reads, most are never asked of the Backend.
func TestLargeRepliesWaitForTheirReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.data["big"] = kv.Value{Data: make([]byte, 1_000_000)}
		made := 0 // by the one goroutine of the connection
		f.before = func(context.Context) { made++ }
		s, k := serveInMemory(t, f, func(c *Config) { c.DrainTimeout = time.Millisecond })
		start := time.Now()
		k.send(strings.Repeat(frame("GET", "big"), 64))
		eventually(t, "replies are unread", func() bool { return s.pool.Used() > 3_000_000 })
		s.Close()
		// The first, one that the sockets had room for, one under way, and four a second ahead of the reader.
		if took := time.Since(start); f.largest != 1 || made > 3+int(4*took.Seconds()) {
			t.Errorf("replies of 1 MB were made in %d batches of up to %d in %v", made, f.largest, took)
		}
	})
}

// Clients that send large values behind the GET of one, and read only then, are
// held back a little, and never cut off.
func TestLargeReplyBeforeLargeValues(t *testing.T) {
	f := newFake()
	f.data["big"] = kv.Value{Data: make([]byte, 1_000_000)}
	s := serve(t, f, func(c *Config) { c.WriteTimeout = time.Second })
	k := dial(t, s)
	value := strings.Repeat("v", 1_000_000)
	k.send(frame("GET", "big") + strings.Repeat(frame("SET", "a", value), 20))
	for i := range 21 {
		if got := k.next(); (i == 0) != (len(got) == 1_000_000) {
			t.Fatalf("reply %d has %d bytes", i, len(got))
		}
	}
}

// A client that still sends is not cut off, however long it reads nothing.
func TestLongPipelineBeforeReading(t *testing.T) {
	t.Parallel()
	s := serve(t, newFake(), func(c *Config) { c.WriteTimeout = time.Second })
	k := dial(t, s)
	const parts, each = 12, 10_000
	for range parts { // 600 KB of replies, more than the sockets take
		k.send(strings.Repeat(frame("SET", "a", "b"), each))
		<-time.After(200 * time.Millisecond)
	}
	for i := range parts * each {
		if got := k.next(); got != "OK" {
			t.Fatalf("reply %d is %q", i, got)
		}
	}
}

// A pipeline larger than all socket buffers, written whole before its first
// reply is read, must not lock up: many clients work that way.
func TestWholePipelineBeforeReading(t *testing.T) {
	s := serve(t, newFake(), nil)
	k := dial(t, s)
	const n = 100_000
	value := strings.Repeat("v", 200)
	k.send(strings.Repeat(frame("SET", "a", value)+frame("GET", "a"), n/2))
	for i := range n {
		if got, want := k.next(), [2]string{"OK", value}[i%2]; got != want {
			t.Fatalf("reply %d is %q", i, got)
		}
	}
}

// 2,000 idle connections that have been used must cost less than 20 MiB.
func TestIdleConnectionsAreCheap(t *testing.T) {
	n := testsize.Pick[int64](500, 2000)
	most := slack * 20 << 20 * n / 2000
	s := serve(t, newFake(), nil)
	value := strings.Repeat("v", 10_000)
	var conns []*client
	warm := dial(t, s)
	warm.ask("SET", "a", value)
	before := footprint()
	for range n {
		c := dial(t, s)
		c.r = warm.r // a reader each would be measured too
		c.r.Reset(c)
		c.send(frame("SET", "a", value) + frame("GET", "a"))
		if c.next() != "OK" || c.next() != value {
			t.Fatal("wrong reply")
		}
		conns = append(conns, c)
	}
	used := footprint() - before
	t.Logf("%d connections cost %d KiB, %d bytes each", n, used>>10, used/n)
	if used > most {
		t.Errorf("%d idle connections cost %d MiB", n, used>>20)
	}
	runtime.KeepAlive(conns)
}

// footprint is heap and stacks in use, after collecting what is not.
func footprint() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapInuse + m.StackInuse)
}
