//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// rawConn sends inline commands without waiting for their replies.
type rawConn struct {
	net.Conn
	t testing.TB
}

func dialRaw(t testing.TB, n *harness.Node) rawConn {
	conn, err := harness.Dial(n.Client, leaderBound)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return rawConn{conn, t}
}

func (c rawConn) send(lines ...string) rawConn {
	c.t.Helper()
	_, err := io.WriteString(c, strings.Join(lines, "\r\n")+"\r\n")
	must(c.t, err)
	return c
}

// expect reads RESP in which a space stands for each line end.
func (c rawConn) expect(want string) rawConn {
	c.t.Helper()
	want = strings.ReplaceAll(want+" ", " ", "\r\n")
	got := make([]byte, len(want))
	must(c.t, c.SetReadDeadline(time.Now().Add(time.Minute)))
	if n, err := io.ReadFull(c, got); string(got) != want {
		c.t.Fatalf("got %.200q, %v; want %.200q", got[:n], err, want)
	}
	return c
}

// block returns once the command waits, which is when the reply before it is flushed.
func (c rawConn) block(lines ...string) rawConn {
	c.t.Helper()
	return c.send(append([]string{"PING"}, lines...)...).expect("+PONG")
}

func awaitReplyWith(t testing.TB, n *harness.Node, want string, args ...string) {
	t.Helper()
	c := harness.Client{Addr: n.Client}
	defer c.Close()
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if reply, _, err := c.Do(args...); !strings.Contains(fmt.Sprint(reply), want) {
			return fmt.Errorf("%v: %v, %v; want %q", args, reply, err, want)
		}
		return nil
	}))
}

func threeAndGateway(t testing.TB) (*harness.Cluster, *harness.Node) {
	c := newCluster(t, harness.Settings{Shards: 8, CtrlerReplicas: 3, GroupReplicas: 3}, append(harness.Three(1, 2), harness.Spec{Name: "g"})...)
	must(t, c.Start())
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		var config struct{ Groups map[string]any }
		if err := c.Node("g").Get(ctx, "/v1/config", &config); err != nil || len(config.Groups) < 2 {
			return fmt.Errorf("%v, %v", config, err)
		}
		return nil
	}))
	must(t, c.AwaitServing(time.Minute))
	return c, c.Node("g")
}

func TestWaitersKeepTheirOrderThroughAMoveAndAKill(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, g := threeAndGateway(t)
	var at api.Location
	must(t, g.Get(t.Context(), "/v1/locate?key=q", &at))
	var waiters []rawConn
	for range 6 {
		waiters = append(waiters, dialRaw(t, g).block("BLPOP a b q 0"))
	}
	reader := dialRaw(t, g).block("XREAD BLOCK 0 STREAMS {q}s $")
	for _, fault := range []func(){
		func() {},
		func() { expectCLI(t, g, 0, "", "group", "move", fmt.Sprint(at.Shard), fmt.Sprint(3-at.GID), "--wait") },
		func() { must(t, leader(t, c, 3-at.GID).Kill()) },
	} {
		fault()
		awaitReplyWith(t, g, "0", "LLEN", "q")
		dialRaw(t, g).send("RPUSH q x y").expect(":2")
		waiters[0].expect("*2 $1 q $1 x")
		waiters[1].expect("*2 $1 q $1 y")
		waiters = waiters[2:]
	}
	dialRaw(t, g).send("XADD {q}s 1-1 f v").expect("$3 1-1")
	reader.expect("*1 *2 $4 {q}s *1 *2 $3 1-1 *2 $1 f $1 v")
}

func TestWaitersEndWithTheirConnection(t *testing.T) {
	skipIfShort(t)
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprint("TLS=", secure), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1, TLS: secure}, harness.Three(1)[0])
			must(t, c.Start())
			must(t, c.AwaitServing(time.Minute))
			n, pings := c.Nodes[0], slices.Repeat([]string{"PING"}, 10_000)
			gone := dialRaw(t, n).block("BLPOP q 0", "BLPOP q 0").send(pings...)
			stays := dialRaw(t, n).block("BLPOP q 0").send(pings...)
			awaitReplyWith(t, n, "blocked_clients:2", "INFO", "clients")
			gone.Close()
			awaitReplyWith(t, n, "blocked_clients:1", "INFO", "clients")
			dialRaw(t, n).send("RPUSH q x y").expect(":2")
			stays.expect("*2 $1 q $1 x" + strings.Repeat(" +PONG", len(pings))).send("LLEN q").expect(":1")

			stays.send("CONFIG SET slowlog-log-slower-than 2000000", "SLOWLOG RESET", "BLPOP none 2", "SLOWLOG LEN").expect("+OK +OK *-1 :0")

			stays.block("BLPOP none 0")
			subscriber := dialRaw(t, n).send("SUBSCRIBE c").expect("*3 $9 subscribe $1 c :1")
			if status, err := n.Stop(); status != 0 || err != nil {
				t.Fatalf("exit status %d, %v", status, err)
			}
			for _, conn := range []rawConn{stays, subscriber} {
				if rest, err := io.ReadAll(conn); len(rest) > 0 || err != nil {
					t.Errorf("at shutdown: %q, %v", rest, err)
				}
			}
		})
	}
}

// BenchmarkWakeUp measures from sending a push to the reply of a client that waits at
// another node, beside the time of the push itself.
func BenchmarkWakeUp(b *testing.B) {
	c, g := threeAndGateway(b)
	for _, keys := range []string{"q", "a b q"} {
		b.Run("BLPOP "+keys, func(b *testing.B) {
			waiter, pusher := dialRaw(b, g), dialRaw(b, c.Nodes[0])
			var pushes, wakes []time.Duration
			for b.Loop() {
				waiter.block("BLPOP " + keys + " 0")
				start := time.Now()
				pusher.send("RPUSH q x").expect(":1")
				pushes = append(pushes, time.Since(start))
				waiter.expect("*2 $1 q $1 x")
				wakes = append(wakes, time.Since(start))
			}
			slices.Sort(pushes)
			slices.Sort(wakes)
			b.ReportMetric(pushes[b.N/2].Seconds()*1000, "push-p50-ms")
			b.ReportMetric(wakes[b.N/2].Seconds()*1000, "wake-p50-ms")
			b.ReportMetric(wakes[b.N*99/100].Seconds()*1000, "wake-p99-ms")
			b.ReportMetric(float64(wakes[b.N/2])/float64(pushes[b.N/2]), "wake/push")
		})
	}
}
