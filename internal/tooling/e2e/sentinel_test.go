//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

// awaitMaster waits until the nodes name the same master, which is not former.
func awaitMaster(t *testing.T, c *harness.Cluster, former *harness.Node, nodes ...*harness.Node) (master *harness.Node) {
	t.Helper()
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		var named []string
		for _, n := range nodes {
			sentinel := redis.NewSentinelClient(&redis.Options{Addr: n.Client, Password: c.Password})
			addr, err := sentinel.GetMasterAddrByName(ctx, "mymaster").Result()
			if sentinel.Close(); err != nil {
				return err
			}
			named = append(named, net.JoinHostPort(addr[0], addr[1]))
		}
		master = c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n.Client == named[0] })]
		if len(slices.Compact(named)) > 1 || master == former {
			return fmt.Errorf("the nodes name %v", named)
		}
		return nil
	}))
	return master
}

func awaitClientScope(t *testing.T, n *harness.Node, want int) {
	t.Helper()
	must(t, harness.Await(refusedBound, func(context.Context) error {
		if got := httpStatus(t, n, "/readyz?scope=client", ""); got != want {
			return fmt.Errorf("scope=client of %s: %d, want %d", n.Name, got, want)
		}
		return nil
	}))
}

func TestSentinelFailover(t *testing.T) {
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3, Password: "hunter0"}, harness.Three(1)...)
	must(t, c.Start())
	must(t, c.AwaitServing(6*formBound))
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: []string{c.Nodes[0].Client, c.Nodes[1].Client, c.Nodes[2].Client},
		Password: c.Password, SentinelPassword: c.Password,
	})
	defer client.Close()
	write := func(ctx context.Context) error { return client.Set(ctx, "k", "v", 0).Err() }
	must(t, harness.Await(leaderBound, write))

	first := awaitMaster(t, c, nil, c.Nodes...)
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n == first })
	sentinel := redis.NewSentinelClient(&redis.Options{Addr: others[1].Client, Password: c.Password})
	defer sentinel.Close()
	switches := sentinel.Subscribe(t.Context(), "+switch-master")
	defer switches.Close()
	_, err := switches.ReceiveTimeout(t.Context(), leaderBound)
	must(t, err)

	must(t, first.Kill())
	must(t, harness.Await(leaderBound, write))
	second := awaitMaster(t, c, first, others...)
	event, err := switches.ReceiveTimeout(t.Context(), leaderBound)
	must(t, err)
	if want := strings.ReplaceAll("mymaster "+first.Client+" "+second.Client, ":", " "); event.(*redis.Message).Payload != want {
		t.Errorf("got %v, want %q", event, want)
	}

	must(t, first.Start())
	if got := awaitMaster(t, c, nil, c.Nodes...); got != second {
		t.Errorf("after the return of %s the master is %s, not %s", first.Name, got.Name, second.Name)
	}

	// To the master this looks like being cut off.
	awaitClientScope(t, second, http.StatusOK)
	for _, n := range c.Nodes {
		if n != second {
			must(t, n.Pause())
		}
	}
	awaitClientScope(t, second, http.StatusServiceUnavailable)
	cutOff := redis.NewClient(&redis.Options{Addr: second.Client, Password: c.Password})
	defer cutOff.Close()
	for _, args := range [][]any{{"ROLE"}, {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"}} {
		if got, err := cutOff.Do(t.Context(), args...).Result(); !errors.Is(err, io.EOF) {
			t.Errorf("a node that is cut off answers %v with %v, %v", args, got, err)
		}
	}
}
