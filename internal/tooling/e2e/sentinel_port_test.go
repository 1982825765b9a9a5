//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

func dialHarness(_ context.Context, _, addr string) (net.Conn, error) {
	return harness.Dial(addr, 5*time.Second)
}

// atSentinelPort logs in as the user app.
func atSentinelPort(t *testing.T, n *harness.Node) *redis.SentinelClient {
	client := redis.NewSentinelClient(&redis.Options{Addr: n.Sentinel, Username: "app", Password: "secret", Dialer: dialHarness})
	t.Cleanup(func() { client.Close() })
	return client
}

// awaitSentinelPorts waits until a node lists the Sentinel ports of just these others.
func awaitSentinelPorts(t *testing.T, n *harness.Node, others ...*harness.Node) {
	t.Helper()
	client := atSentinelPort(t, n)
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		listed, err := client.Sentinels(ctx, "mymaster").Result()
		same := func(s map[string]string, other *harness.Node) bool { return s["ip"]+":"+s["port"] == other.Sentinel }
		if err == nil && !slices.EqualFunc(listed, others, same) {
			return fmt.Errorf("%s lists %v", n.Name, listed)
		}
		return err
	}))
}

func subscribeToSentinel(t *testing.T, n *harness.Node) *redis.PubSub {
	events := atSentinelPort(t, n).PSubscribe(t.Context(), "*")
	t.Cleanup(func() { events.Close() })
	_, err := events.ReceiveTimeout(t.Context(), time.Minute)
	must(t, err)
	return events
}

// masterAtSentinelPort returns the master, and the other nodes.
func masterAtSentinelPort(t *testing.T, c *harness.Cluster) (master *harness.Node, others []*harness.Node) {
	addr, err := atSentinelPort(t, c.Nodes[0]).GetMasterAddrByName(t.Context(), "mymaster").Result()
	must(t, err)
	i := slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n.Client == strings.Join(addr, ":") })
	return c.Nodes[i], slices.Delete(slices.Clone(c.Nodes), i, i+1)
}

const addManualsUser = "ACL SETUSER app on >secret ~app:* &app:* +@all -@dangerous"

func TestSentinelPort(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 3, GroupReplicas: 3, TLS: true}, harness.Three(1)...)
	var ports []string
	for _, n := range c.Nodes {
		n.Env = []string{"SHARDKV_CLIENT_STANDALONE=true"}
		must(t, n.AddSentinelPort())
		ports = append(ports, n.Sentinel)
	}
	must(t, c.Start())
	awaitCheck(t, c.Nodes[0])
	repliesTo(t, c.Nodes[0], addManualsUser, "CONFIG SET notify-keyspace-events KEA")
	openSession(t, c.Nodes[0]).want("SENTINEL MASTERS", "-ERR unknown command")
	awaitSentinelPorts(t, c.Nodes[0], c.Nodes[1:]...)
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: ports, Dialer: dialHarness,
		Username: "app", Password: "secret", SentinelUsername: "app", SentinelPassword: "secret",
	})
	defer client.Close()
	write := func(ctx context.Context) error { return client.Set(ctx, "app:k", "v", 0).Err() }

	master, others := masterAtSentinelPort(t, c)
	events := subscribeToSentinel(t, others[0])
	must(t, write(t.Context()))
	openSession(t, master).want("PUBLISH app:news text", ":0").want("PUBSUB NUMPAT", ":0")
	must(t, master.Kill())
	for _, want := range []string{"+sdown", "+odown", "+switch-master"} {
		event, err := events.ReceiveTimeout(t.Context(), time.Minute)
		must(t, err)
		if event.(*redis.Message).Channel != want {
			t.Fatalf("got %v, want %s", event, want)
		}
	}
	must(t, harness.Await(leaderBound, write))
	must(t, master.Start())
	awaitCheck(t, master)

	for _, n := range c.Nodes {
		_, err := n.Stop()
		must(t, err)
		must(t, write(t.Context()))
		must(t, n.Start())
		awaitCheck(t, n)
	}

	// The last node has not been a master since its restart. To it this looks like being cut off.
	awaitSentinelPorts(t, c.Nodes[2], c.Nodes[:2]...)
	events = subscribeToSentinel(t, c.Nodes[2])
	must(t, c.Nodes[0].Pause())
	must(t, c.Nodes[1].Pause())
	var err error
	for err == nil {
		_, err = events.ReceiveTimeout(t.Context(), time.Minute)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("a node that is cut off keeps its subscriber")
	}
}
