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
	t.Run("until a node declines", func(t *testing.T) { testBusyLeader(t, "") })
	t.Run("until a follower restarts", func(t *testing.T) { testBusyLeader(t, "follower") })
	t.Run("until the leader restarts", func(t *testing.T) { testBusyLeader(t, "leader") })
}

func testBusyLeader(t *testing.T, restarts string) {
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
			MasterName: "mymaster", SentinelAddrs: []string{c.Nodes[host%3].Client, c.Nodes[(host+1)%3].Client},
			Dialer: fromHost(host, "").Dialer,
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
			list, err := stays.ClientList(ctx).Result() // of all nodes
			if err != nil {
				return err
			}
			for line := range strings.Lines(list) {
				if strings.Contains(line, "cmd=incr") && !strings.Contains(line, "laddr="+leader+" ") {
					atFollowers++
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

	if restarts != "" {
		for host := range hosts { // The hold of the spread must be over.
			count := func() string { return stays.Get(t.Context(), fmt.Sprint("count:", host, ":0")).Val() }
			before := count()
			must(t, harness.Await(leaderBound, func(context.Context) error {
				if count() == before {
					return fmt.Errorf("host %d stays at %s", host, before)
				}
				return nil
			}))
		}
		n := c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return (n.Client == leader) == (restarts == "leader") })]
		_, err := n.Stop()
		must(t, err)
		must(t, n.Start())
		must(t, c.AwaitServing(6*formBound))
		return
	}
	c.Nodes[2].Extra = "[client]\nsentinel_spread = false\n" // This takes the same way back as a calm of minutes.
	must(t, c.Nodes[2].Reload())
	awaitStatus("Sentinel clients use ")
	// A connection that go-redis was opening during the switch stays in its pool.
	awaitConnections(func(atFollowers int) bool { return atFollowers < hosts/2 })
	if now := stays.ClientID(t.Context()).Val(); now != id {
		t.Errorf("a client that ignores Sentinel has connection %d instead of %d", now, id)
	}
}
