//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

// countUp increments a key of its own until stop is set. go-redis repeats what it has sent on a connection that
// it closes for another master, so a reply would skip a number if the old master had executed that.
func countUp(ctx context.Context, client *redis.Client, key string, pipelined int, stop *atomic.Bool) error {
	for count := int64(0); !stop.Load(); {
		replies, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for range pipelined - 1 {
				p.Incr(ctx, key)
			}
			return nil
		})
		last := client.Incr(ctx, key)
		count += int64(len(replies)) + 1
		if err != nil || last.Val() != count {
			return fmt.Errorf("%s is %d after %d increments: %v, %v", key, last.Val(), count, err, last.Err())
		}
	}
	return nil
}

// A busy leader sends clients to its followers and takes them back, and no write is doubled or fails.
func TestSentinelClientsOfABusyLeaderAreSpread(t *testing.T) {
	skipIfShort(t)
	const hosts = 24
	specs := harness.Three(1)
	for i := range specs {
		specs[i].Env = []string{"GOMAXPROCS=1"}
	}
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, c.Start())
	must(t, c.AwaitServing(6*formBound))
	leader := awaitMasters(t, c.Nodes, spreadOver(1))[0]
	stays := redis.NewClient(fromHost(1, leader))
	defer stays.Close()
	id := stays.ClientID(t.Context()).Val()

	var stop atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer stop.Store(true)
	for host := range hosts {
		client := redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "mymaster", SentinelAddrs: []string{c.Nodes[host%3].Client}, Dialer: fromHost(host, "").Dialer,
		})
		t.Cleanup(func() { client.Close() })
		for i, pipelined := range []int{1, 1, 20} {
			running.Go(func() {
				if err := countUp(t.Context(), client, fmt.Sprint("count:", host, ":", i), pipelined, &stop); err != nil {
					t.Error(err)
				}
			})
		}
		running.Go(func() { // Reads keep the leader busy however slow its disk is.
			for !stop.Load() {
				client.MGet(t.Context(), slices.Repeat([]string{"absent"}, 200)...)
			}
		})
	}

	awaitStatus := func(want string) {
		t.Helper()
		must(t, harness.Await(time.Minute, func(context.Context) error {
			if out, _, _ := c.Nodes[1].CLI(leaderBound, "status"); !strings.Contains(out, want) {
				return fmt.Errorf("status lacks %q:\n%s", want, out)
			}
			return nil
		}))
	}
	awaitConnections := func(accept func(atFollowers int) bool) {
		t.Helper()
		must(t, harness.Await(leaderBound, func(ctx context.Context) error {
			atFollowers := 0
			for _, n := range c.Nodes {
				if n.Client != leader {
					client := redis.NewClient(&redis.Options{Addr: n.Client})
					atFollowers += strings.Count(client.ClientList(ctx).Val(), "cmd=incr")
					client.Close()
				}
			}
			if !accept(atFollowers) {
				return fmt.Errorf("%d writers are at followers", atFollowers)
			}
			return nil
		}))
	}
	awaitStatus("Sentinel clients are spread over a, b, c\n")
	awaitConnections(func(atFollowers int) bool { return atFollowers >= hosts })

	c.Nodes[2].Extra = "[client]\nsentinel_spread = false\n" // This takes the same way back as a calm of minutes.
	must(t, c.Nodes[2].Reload())
	awaitStatus("Sentinel clients use ")
	// A connection that go-redis was opening during the switch stays in its pool.
	awaitConnections(func(atFollowers int) bool { return atFollowers < hosts/2 })
	if now := stays.ClientID(t.Context()).Val(); now != id {
		t.Errorf("a client that ignores Sentinel has connection %d instead of %d", now, id)
	}
}
