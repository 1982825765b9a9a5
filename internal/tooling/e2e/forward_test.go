//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

const (
	countingScript = "return redis.call('incr', KEYS[1])"
	transactions   = "shardkv_transactions_total"
)

// awayFrom returns the leader of a key, and another node.
func awayFrom(t *testing.T, c *harness.Cluster, key string) (home, away *harness.Node) {
	home = leader(t, c, cliJSON[api.Location](t, c.Nodes[0], "locate", key).GID)
	return home, c.Nodes[(slices.Index(c.Nodes, home)+1)%len(c.Nodes)]
}

func TestScriptsRunAtTheirKeysLeader(t *testing.T) {
	t.Parallel()
	c := three(t, 1)
	home, away := awayFrom(t, c, "k")
	client, ctx := dial(t, away), t.Context()

	t.Run("with and without declared keys", func(t *testing.T) {
		for _, call := range [][]any{{"EVAL", countingScript, 1, "k"}, {"EVAL", "return redis.call('incr', 'rate:' .. ARGV[1])", 0, "ann"}} {
			before, _ := home.Metric(ctx, transactions)
			for i := range int64(50) {
				if got, err := client.Do(ctx, call...).Int64(); got != i+1 {
					t.Fatalf("run %d of %v: %d, %v", i+1, call, got, err)
				}
			}
			if after, err := home.Metric(ctx, transactions); after-before < 45 {
				t.Errorf("the leader ran %v of 50 times %v: %v", after-before, call, err)
			}
		}
	})
	t.Run("messages and databases", func(t *testing.T) {
		sub := client.Subscribe(ctx, "news")
		defer sub.Close()
		_, err := sub.Receive(ctx)
		must(t, err)
		conn := client.Conn()
		defer conn.Close()
		must(t, conn.Select(ctx, 3).Err())
		must(t, conn.Eval(ctx, "redis.call('publish', 'news', 'once') return redis.call('set', KEYS[1], 'three')", []string{"k"}).Err())
		must(t, conn.Publish(ctx, "news", "end").Err())
		for _, want := range []string{"once", "end"} {
			if m, err := sub.ReceiveMessage(ctx); err != nil || m.Payload != want {
				t.Fatalf("got %v, want %s: %v", m, want, err)
			}
		}
		if got := conn.Get(ctx, "k").Val(); got != "three" {
			t.Errorf("database 3 has %q", got)
		}
		must(t, conn.Select(ctx, 0).Err())
	})
	t.Run("a large reply, an error and a limit", func(t *testing.T) {
		got, err := client.Eval(ctx, "redis.call('incr', KEYS[1]) return string.rep('x', 1e6)", []string{"n"}).Text()
		if len(got) != 1e6 {
			t.Errorf("%d bytes: %v", len(got), err)
		}
		if err := client.Eval(ctx, "redis.call('incr', KEYS[1]) error('mine')", []string{"n"}).Err(); !strings.Contains(fmt.Sprint(err), "mine") {
			t.Errorf("a failing script: %v", err)
		}
		if err := dialPatiently(t, away).Eval(ctx, "redis.call('incr', KEYS[1]) while true do end", []string{"n"}).Err(); !strings.HasPrefix(fmt.Sprint(err), "ERR") {
			t.Errorf("an endless script: %v", err)
		}
		if got := client.Get(ctx, "n").Val(); got != "2" {
			t.Errorf("%s scripts took effect, want 2", got)
		}
	})
	t.Run("a hang-up", func(t *testing.T) {
		const slow = "local start = os.clock() while os.clock() < start + 1 do end return redis.call('incr', KEYS[1])"
		impatient := redis.NewClient(&redis.Options{Addr: away.Client, MaxRetries: -1, ReadTimeout: 400 * time.Millisecond})
		defer impatient.Close()
		if impatient.Eval(ctx, slow, []string{"left"}).Err() == nil {
			t.Fatal("the script was not slow")
		}
		if got, err := client.Eval(ctx, countingScript, []string{"left"}).Int(); got != 1 { // It queues behind the slow one.
			t.Errorf("the count is %d, so the script took effect after its client had left: %v", got, err)
		}
	})
	t.Run("WATCH", func(t *testing.T) {
		err := client.Watch(ctx, func(tx *redis.Tx) error {
			must(t, tx.Eval(ctx, countingScript, []string{"k"}).Err())
			_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Incr(ctx, "k").Err() })
			return err
		}, "k")
		if err != redis.TxFailedErr {
			t.Errorf("EXEC after a script wrote the watched key: %v", err)
		}
	})
}

// Only the client's node knows the user, so its rights must travel with the script.
func TestForwardedScriptsKeepTheirUsersRights(t *testing.T) {
	t.Parallel()
	const user = "[[users]]\nname = \"app\"\npasswords = [\"secret\"]\naccess = \"write\"\nkeys = [\"app:*\"]\ndeny = [\"del\"]\nchannels = []\n"
	c := startShape(t, 16, 1, 1, harness.Three(1)[0])
	gateway, err := c.Add(harness.Spec{Name: "gateway", Extra: user})
	must(t, err)
	must(t, c.Start(gateway))
	client := redis.NewClient(&redis.Options{Addr: gateway.Client, Username: "app", Password: "secret", MaxRetries: 20})
	defer client.Close()
	ctx := t.Context()
	must(t, harness.Await(formBound, func(ctx context.Context) error { // until the gateway knows the leader
		_ = client.Eval(ctx, "redis.call('set', KEYS[1], 0)", []string{"app:n"})
		_, err := c.Nodes[0].Metric(ctx, transactions)
		return err
	}))
	for _, call := range []string{"'set', 'other', 1", "'del', KEYS[1]", "'publish', 'news', 1"} {
		err := client.Eval(ctx, "redis.call('incr', KEYS[1]) return redis.call("+call+")", []string{"app:n"}).Err()
		if !strings.Contains(fmt.Sprint(err), "NOPERM") && !strings.Contains(fmt.Sprint(err), "ACL") {
			t.Errorf("%s: %v", call, err)
		}
	}
	if got := fmt.Sprint(repliesTo(t, c.Nodes[0], "MGET app:n other")); got != "[[3 <nil>]]" {
		t.Errorf("the keys are %s", got)
	}
	if ran, err := c.Nodes[0].Metric(ctx, transactions); ran < 4 {
		t.Errorf("the leader ran %v scripts: %v", ran, err)
	}
}

// No client may see an error, and the replies must be each number once.
func TestForwardedScriptsTakeEffectOnce(t *testing.T) {
	skipIfShort(t)
	c := three(t, 1, 2)
	gateway, err := c.Add(harness.Spec{Name: "gateway"})
	must(t, err)
	must(t, c.Start(gateway))
	must(t, c.AwaitServing(formBound))
	client := dialPatiently(t, gateway)
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	replies := make([][]int64, 20)
	for i := range replies {
		clients.Go(func() {
			for ctx.Err() == nil {
				n, err := client.Eval(t.Context(), countingScript, []string{"k"}).Int64()
				if err != nil {
					t.Error(err)
					return
				}
				replies[i] = append(replies[i], n)
			}
		})
	}
	for range 3 {
		<-time.After(time.Second)
		home, _ := awayFrom(t, c, "k")
		must(t, home.Kill())
		<-time.After(2 * time.Second)
		must(t, c.Start(home))
		must(t, c.AwaitServing(3*formBound))
		at := cliJSON[api.Location](t, gateway, "locate", "k")
		cli(t, gateway, 0, "group", "move", fmt.Sprint(at.Shard), fmt.Sprint(3-at.GID), "--wait")
	}
	stop()
	clients.Wait()
	all := slices.Sorted(slices.Values(slices.Concat(replies...)))
	stored, err := client.Get(t.Context(), "k").Int()
	if count := len(all); stored != count || len(slices.Compact(all)) != count {
		t.Errorf("%d scripts were answered, and %d took effect: %v", count, stored, err)
	}
	if own, _ := gateway.Metric(t.Context(), transactions); int(own) > stored/2 {
		t.Errorf("the gateway ran %v of %d scripts itself", own, stored)
	}
}
