//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

func hostClient(t *testing.T, host int, n *harness.Node) *harness.Client {
	client := &harness.Client{Addr: n.Client, Source: net.IPv4(127, 0, 0, byte(host+2))}
	t.Cleanup(client.Close)
	return client
}

// The nodes of the last release take part too, since the handover needs no new message.
func TestSentinelMasterHandsOver(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, name := range []string{"spread", "beside the last release"} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(1, 2)...)
			stopping := c.Nodes
			if name != "spread" {
				c.Nodes[1].Bin = lastRelease(t)
				c.Nodes[2].Bin = lastRelease(t)
				stopping = c.Nodes[:1]
			}
			must(t, c.Start())
			must(t, c.AwaitServing(6*formBound))
			do(t, c.Nodes[0], "SET", victim, intact)
			for _, n := range stopping {
				awaitHealthy(t, n)
				awaitMasters(t, c.Nodes, func(masters []string) bool { return slices.Contains(masters, n.Client) })
				must(t, n.Signal(syscall.SIGTERM))
				awaitClosedPort(t, n)
				wantNotNamed(t, c, n)
				<-n.Exited()
				must(t, n.Start())
			}
		})
	}
}

func awaitClosedPort(t *testing.T, n *harness.Node) {
	must(t, harness.Await(leaderBound, func(context.Context) error {
		conn, err := net.Dial("tcp", n.Client)
		if err != nil {
			return nil
		}
		conn.Close()
		return fmt.Errorf("%s still listens", n.Name)
	}))
}

func wantNotNamed(t *testing.T, c *harness.Cluster, gone *harness.Node) {
	for host := range clientHosts {
		for _, n := range c.Nodes {
			if n == gone {
				continue
			}
			addr, _, err := hostClient(t, host, n).Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
			must(t, err)
			if fmt.Sprintf("%s:%s", addr.([]any)...) == gone.Client {
				t.Fatalf("%s sends host %d to the closed port of %s", n.Name, host, gone.Name)
			}
		}
	}
}

// The map is read at another node, and all nodes restart before a spare is drained or a gateway leaves.
func TestOnlyMapReadersAreRedirected(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const reader, stranger = 0, 1
	settings := harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3, MaxGroups: 1}
	c := newCluster(t, settings, append(harness.Automatic(4), harness.Spec{Name: "gateway"})...)
	must(t, c.Start(c.Nodes[:3]...))
	awaitRest(t, c)
	do(t, c.Nodes[0], "SET", victim, intact)
	const nodeRedis = "CLIENT SETINFO LIB-NAME node-redis"
	hostClient(t, reader, c.Nodes[0]).Pipeline(commandsOf("CLUSTER SLOTS;" + nodeRedis + ";CLUSTER SHARDS")...)
	for _, n := range c.Nodes[:3] {
		restartHosts(t, n)
		awaitRest(t, c)
	}
	for name, order := range map[string]string{"d": "node drain d --wait", "gateway": "node leave"} {
		n := c.Node(name)
		must(t, n.Start())
		must(t, harness.Await(restBound, n.Serving))
		awaitHealthy(t, n)
		var clients sync.WaitGroup
		for _, test := range []struct {
			host     int
			pipeline string
			moved    int
		}{
			{reader, "INCR a;PING;GET b", 2},
			{reader, "MULTI;INCR a;INCR a;EXEC", 3},
			{reader, "EVAL return 1 a;PUBLISH news hello", 2},
			{reader, "BLPOP empty 2", 1},
			{reader, "CLIENT SETINFO LIB-NAME other;INCR a", 0},
			{reader, "SELECT 1;INCR a", 0},
			{stranger, "INCR a", 0},
		} {
			client := hostClient(t, test.host, n)
			clients.Go(func() {
				defer client.Close()
				moved := firstRedirects(client, commandsOf(test.pipeline))
				if len(moved) != test.moved || strings.Contains(fmt.Sprint(moved), n.Client) {
					t.Errorf("%s: %s from host %d gets %q", order, test.pipeline, test.host, moved)
				}
			})
		}
		options := fromHost(reader, n.Client)
		options.DisableIdentity = true
		options.OnConnect = func(ctx context.Context, conn *redis.Conn) error {
			return conn.Do(ctx, "CLIENT", "SETINFO", "LIB-NAME", "node-redis").Err()
		}
		subscriber := redis.NewClient(options)
		news := subscriber.SSubscribe(t.Context(), "news")
		cli(t, n, 0, strings.Fields(order)...)
		for _, want := range []string{"ssubscribe: news", "sunsubscribe: news"} {
			if got, err := news.ReceiveTimeout(t.Context(), restBound); fmt.Sprint(got) != want {
				t.Errorf("%s: the subscriber gets %v, %v, want %s", order, got, err, want)
			}
		}
		subscriber.Close()
		clients.Wait()
	}
}

func commandsOf(pipeline string) (commands [][]string) {
	for line := range strings.SplitSeq(pipeline, ";") {
		commands = append(commands, strings.Fields(line))
	}
	return commands
}

// firstRedirects repeats a pipeline until it gets an error, and returns the -MOVED among its replies.
func firstRedirects(client *harness.Client, commands [][]string) (moved []string) {
	for failed := false; !failed; <-time.After(20 * time.Millisecond) {
		for _, result := range client.Pipeline(commands...) {
			failed = failed || result.Err != nil
			if text := fmt.Sprint(result.Err); strings.HasPrefix(text, "MOVED") {
				moved = append(moved, text)
			}
		}
	}
	return moved
}
