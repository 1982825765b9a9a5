package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/migrate"
	"shardkv/node/router/coordinator"
)

// oneGroup starts nodes that share one group of 256 shards, and returns its leader.
func oneGroup(t *testing.T, size int) (leader *Node) {
	o := DevOptions{Nodes: size, Groups: 1, Replicas: size, Shards: 256, ClientPort: devPort(t)}
	dir := t.TempDir()
	var nodes []*Node
	t.Cleanup(func() {
		if err := closeAll(nodes); err != nil {
			t.Error(err)
		}
	})
	for i := range size {
		n, err := openNode(t, o.node(i, dir), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, n)
	}
	await(t, "service", func() bool {
		for _, n := range nodes {
			g := n.replicas.Group(1)
			if g == nil || g.States()[migrate.Serving] < o.Shards || len(n.peers.Config().Groups) == 0 || !n.allServing(t.Context()) {
				return false
			}
			if n.peers.Table().Leaders[1] == n.dir.Node() {
				leader = n
			}
		}
		return leader != nil
	})
	return leader
}

// repeater sends one request again and again, and allocates nothing.
type repeater struct {
	conn    net.Conn
	replies *bufio.Reader
	request []byte
}

// newRepeater takes commands as pipeline does.
func newRepeater(t *testing.T, n *Node, times int, lines string) *repeater {
	conn, err := dialer(t)(t.Context(), "tcp", n.redis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	r := &repeater{conn: conn, replies: bufio.NewReader(conn)}
	for i := range times {
		for line := range strings.SplitSeq(strings.ReplaceAll(lines, "#", fmt.Sprint(i)), ";") {
			words := strings.Fields(line)
			r.request = fmt.Appendf(r.request, "*%d\r\n", len(words))
			for _, word := range words {
				r.request = fmt.Appendf(r.request, "$%d\r\n%s\r\n", len(word), word)
			}
		}
	}
	return r
}

// repeat has all clients send their requests, and read so many lines each.
func repeat(t *testing.T, rounds, lines int, clients ...*repeater) {
	for range rounds {
		for _, c := range clients {
			if _, err := c.conn.Write(c.request); err != nil {
				t.Fatal(err)
			}
		}
		for _, c := range clients {
			for range lines {
				if line, err := c.replies.ReadSlice('\n'); err != nil || line[0] == '-' {
					t.Fatalf("%q, %v", line, err)
				}
			}
		}
	}
}

// wantAtMost checks how much a counter grows for each item of a run. It needs virtual time, in
// which the nodes' own work does not grow with the time that the host takes for the run.
func wantAtMost(t *testing.T, what string, most float64, items int, counter func() uint64, run func()) {
	t.Helper()
	synctest.Wait()
	before := counter()
	run()
	synctest.Wait()
	got := float64(counter()-before) / float64(items)
	t.Logf("%.1f %s", got, what)
	if got > most {
		t.Errorf("want at most %v %s", most, what)
	}
}

func allocations() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.Mallocs
}

// This test is not parallel, since it counts the allocations of the whole process: of three nodes.
func TestCostsOfWideBatches(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := oneGroup(t, 3)
		settle()
		entries := func() uint64 {
			index, _, _ := n.replicas.Group(1).Published()
			return index
		}
		serial := newRepeater(t, n, 1, "MULTI;INCR a;INCR b;INCR c;EXEC")
		repeat(t, 1, 8, serial) // a router's first write takes one more, which tells it the log's time
		wantAtMost(t, "entries for 200 EXECs", 200, 1, entries, func() { repeat(t, 200, 8, serial) })

		if build, _ := debug.ReadBuildInfo(); slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
			return // the race detector empties pools at random
		}
		defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection empties them too
		pushes := newRepeater(t, n, 300, "LPUSH list# x")
		repeat(t, 1, 300, pushes) // fills the pools
		wantAtMost(t, "allocations per LPUSH", 30, 10*300, allocations, func() { repeat(t, 10, 300, pushes) })

		clients := make([]*repeater, 64)
		for i := range clients {
			clients[i] = newRepeater(t, n, 1, fmt.Sprintf("MULTI;SET a%d x;SET b%[1]d x;EXEC", i))
		}
		repeat(t, 1, 6, clients...)
		wantAtMost(t, "allocations per MULTI", 60, 30*len(clients), allocations, func() { repeat(t, 30, 6, clients...) })
	})
}

func TestWideBatches(t *testing.T) {
	t.Parallel()
	n := oneGroup(t, 1)
	t.Run("no transaction", func(t *testing.T) {
		attempts, hits := transactionAttempts(t, n), n.metrics.Keyspace.Hits()
		for _, row := range [][2]string{
			{"HSET job# f v;LPUSH queue# job#;EXPIRE job# 1000", "1;1;1"},
			{"MULTI;INCR a#;LPUSH a# x;INCR a#;GET a#;EXEC", "OK;QUEUED;QUEUED;QUEUED;QUEUED;[1 " + kv.TextWrongType + " 2 2]"},
			{"MULTI;SET result# 1;PUBLISH done #;EXEC", "OK;QUEUED;QUEUED;[OK 0]"},
			{"RPOPLPUSH queue# active#;RENAME active# done#;RPOP done#", "job#;OK;job#"},
		} {
			wantPipeline(t, n, 300, row[0], row[1])
		}
		job := strings.Repeat("j", 100_000)
		wantPipeline(t, n, 1, "LPUSH jobs "+job+";RPOPLPUSH jobs taken", "1;"+job)
		attempts, hits = transactionAttempts(t, n)-attempts, n.metrics.Keyspace.Hits()-hits
		if attempts != 0 || hits != 300 {
			t.Errorf("%v attempts of transactions, and %d hits", attempts, hits)
		}
	})
	t.Run("a refusal doubles nothing", func(t *testing.T) {
		large := strings.Repeat("x", 600_000)
		wantPipeline(t, n, 8, "SET large# "+large+";HSET heavy # "+large, "OK;1")
		wantPipeline(t, n, 1, "MULTI;INCR once;GETDEL large0;GETDEL large1;EXEC", "OK;QUEUED;QUEUED;QUEUED;[1 "+large+" "+large+"]")
		wantPipeline(t, n, 1, "MULTI;INCR once;GET large2;EXEC", "OK;QUEUED;QUEUED;[2 "+large+"]")
		wantPipeline(t, n, 1, "MULTI;INCR once;COPY heavy copy;HLEN copy;EXEC", "OK;QUEUED;QUEUED;QUEUED;[3 1 8]")
		orphan(t, n, txn.Prepare, 1, "locked", "home")
		wantPipeline(t, n, 1, "INCR once;LPUSH locked x", "4;1")
	})
	t.Run("a timeout is fenced", func(t *testing.T) {
		c, p := tap(t, n, time.Minute)
		p.hold.Store(true)
		ctx, cancel := context.WithCancel(t.Context())
		got := make(chan error)
		go func() {
			_, err := c.RunWide(ctx, coordinator.WideBatch{Commands: []kv.Command{parseLine("SET first late"), parseLine("SET second late")}}, false)
			got <- err
		}()
		await(t, "a retry", func() bool { p.mu.Lock(); defer p.mu.Unlock(); return len(p.held) > 2 })
		cancel()
		if err := <-got; !errors.Is(err, txn.ErrInDoubt) || c.PipelineErr() == nil {
			t.Fatalf("%v, then %v", err, c.PipelineErr())
		}
		c.EndPipeline()
		p.hold.Store(false)
		c.want("OK", "SET second new")
		p.release()
		c.want("new", "GET second")
	})
}
