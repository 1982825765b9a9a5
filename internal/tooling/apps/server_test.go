//go:build apps

package apps

import (
	"context"
	"flag"
	"fmt"
	"net"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// bound limits each wait. It covers the minute after which BullMQ retries a stalled job.
const bound = 2 * time.Minute

var roundTrip = flag.Duration("rtt", 0, "round-trip time to add between the nodes, such as 1ms")

var redisServer = flag.String("redis", "redis-server", "the Redis to compare with, as an absolute path")

var groups = []int{1, 2, 3}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startRedis runs a Redis until the test ends, and returns its address.
func startRedis(t testing.TB, options ...string) string {
	addrs, err := harness.FreeAddrs("127.0.0.1", 1)
	must(t, err)
	host, port, _ := net.SplitHostPort(addrs[0])
	start(t, addrs[0], nil, append([]string{*redisServer, "--bind", host, "--port", port, "--save", ""}, options...)...)
	awaitPong(t, addrs[0])
	return addrs[0]
}

func awaitPong(t testing.TB, addr string) {
	client := &harness.Client{Addr: addr}
	defer client.Close()
	_, _, err := client.Retry(bound, "PING")
	must(t, err)
}

// startCluster runs three nodes with three groups, and any extra nodes, until the test ends.
func startCluster(t testing.TB, extra ...harness.Spec) *harness.Cluster {
	c := newCluster(t, extra...)
	must(t, c.Start())
	awaitHealthy(t, c)
	return c
}

// newCluster is startCluster without the start.
func newCluster(t testing.TB, extra ...harness.Spec) *harness.Cluster {
	return clusterOf(t, append(harness.Three(groups...), extra...))
}

func clusterOf(t testing.TB, specs []harness.Spec) *harness.Cluster {
	settings := harness.Settings{Shards: 256, CtrlerReplicas: 3, GroupReplicas: 3, RoundTrip: *roundTrip}
	c, err := harness.New(t.TempDir(), settings, specs...)
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			c.Logs(t.Output(), 10)
		}
		must(t, c.Close())
	})
	return c
}

// awaitHealthy waits until every group serves shards and status reports no problem.
func awaitHealthy(t testing.TB, c *harness.Cluster) {
	must(t, harness.Await(bound, func(ctx context.Context) error {
		status, err := c.Nodes[0].Status(ctx)
		if err != nil {
			return err
		}
		serving := 0
		for _, g := range status.Groups {
			if g.States.Serving > 0 {
				serving++
			}
		}
		if serving < len(groups) || len(status.Problems) > 0 {
			return fmt.Errorf("%d groups serve; problems: %q", serving, status.Problems)
		}
		return nil
	}))
	must(t, c.AwaitServing(bound))
}

// admin runs a command of the command line, which must succeed.
func admin(t testing.TB, n *harness.Node, args ...string) {
	t.Helper()
	if stdout, stderr, status := n.CLI(bound, args...); status != 0 {
		t.Fatalf("%v: exit status %d\n%s%s", args, status, stdout, stderr)
	}
}
