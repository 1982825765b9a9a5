//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

// dialPatiently is dial with the read timeout that the manual gives for large transactions.
func dialPatiently(t testing.TB, n *harness.Node) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: n.Client, MaxRetries: -1, ReadTimeout: 90 * time.Second, PoolSize: 250, PoolTimeout: 90 * time.Second})
	t.Cleanup(func() { c.Close() })
	return c
}

// inPipelines sends so many commands, a thousand at a time.
func inPipelines(t testing.TB, c *redis.Client, n int, command func(i int) []any) {
	t.Helper()
	for first := 0; first < n; first += 1000 {
		pipe := c.Pipeline()
		for i := first; i < min(first+1000, n); i++ {
			pipe.Do(t.Context(), command(i)...)
		}
		_, err := pipe.Exec(t.Context())
		must(t, err)
	}
}

// keepCalling starts a call at each interval, whether or not the earlier ones have returned. None may fail.
func keepCalling(t *testing.T, every time.Duration, call func(i int) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	var failed atomic.Bool
	calls.Go(func() {
		for i, tick := 0, time.Tick(every); ctx.Err() == nil; i++ {
			calls.Go(func() {
				if err := call(i); err != nil && !failed.Swap(true) {
					t.Errorf("call %d beside the long command: %v", i, err)
				}
			})
			<-tick
		}
	})
	return func() {
		cancel()
		calls.Wait()
	}
}

const invalidateTag = `
local entries = redis.call('smembers', KEYS[1])
for i = 1, #entries, 1000 do
	redis.call('del', unpack(entries, i, math.min(i + 999, #entries)))
end
redis.call('del', KEYS[1])
return #entries`

// The entries of the tag also keep expiring, and the writers store some of them again.
func TestScriptDeletesACacheTagBesideItsWriters(t *testing.T) {
	skipIfShort(t)
	const entries = 100_000
	c := three(t, 1, 2, 3)
	script, writer, ctx := dialPatiently(t, c.Nodes[0]), dialPatiently(t, c.Nodes[1]), t.Context()
	inPipelines(t, script, entries, func(i int) []any { return []any{"SET", fmt.Sprint("entry:", i), "v", "PX", 10_000 + 20*i} })
	inPipelines(t, script, entries, func(i int) []any { return []any{"SADD", "tag", fmt.Sprint("entry:", i)} })
	stop := keepCalling(t, 50*time.Millisecond, func(i int) error {
		if i%2 == 0 {
			return writer.SAdd(ctx, "tag", fmt.Sprint("new:", i)).Err()
		}
		_, err := writer.TxPipelined(ctx, func(tx redis.Pipeliner) error {
			tx.Set(ctx, fmt.Sprint("entry:", i*97%entries), "again", time.Hour)
			return tx.SAdd(ctx, "tag", fmt.Sprint("entry:", i*97%entries)).Err()
		})
		return err
	})
	start := time.Now()
	deleted, err := script.Eval(ctx, invalidateTag, []string{"tag"}).Int()
	t.Logf("the script took %v", time.Since(start))
	stop()
	if err != nil || deleted < entries {
		t.Fatalf("deleted %d entries: %v", deleted, err)
	}
	if left, tagged := script.DBSize(ctx).Val(), script.SCard(ctx, "tag").Val(); left > tagged+1 {
		t.Errorf("%d keys are left, and the tag has %d", left, tagged)
	}
}

const readEachField = `
local found = 0
for i = 0, tonumber(ARGV[1]) - 1 do
	found = found + redis.call('hexists', KEYS[1], i)
	for _ = 1, 1000 do end
end
redis.call('set', KEYS[2], found)
return found`

func TestLongWorkOnFieldsThatKeepExpiring(t *testing.T) {
	skipIfShort(t)
	const fields = 4000
	c := three(t, 1, 2, 3)
	client, reader, ctx := dialPatiently(t, c.Nodes[0]), dialPatiently(t, c.Nodes[1]), t.Context()
	inPipelines(t, client, fields, func(i int) []any { return []any{"HSETEX", "h", "PX", 1000 + 7*i, "FIELDS", 1, i, "v"} })
	must(t, harness.Await(leaderBound, func(context.Context) error {
		if client.HLen(ctx, "h").Val() == fields {
			return fmt.Errorf("no field has expired")
		}
		return nil
	}))
	stop := keepCalling(t, 50*time.Millisecond, func(int) error { return reader.HLen(ctx, "h").Err() })
	defer stop()
	for i := range 6 { // so that some targets are in each group
		before := client.HLen(ctx, "h").Val()
		found, err := client.Eval(ctx, readEachField, []string{"h", fmt.Sprint("found", i)}, fields).Int64()
		if err != nil || found == 0 || found > before {
			t.Fatalf("found %d fields after %d: %v", found, before, err)
		}
		must(t, client.Copy(ctx, "h", fmt.Sprint("copy", i), 0, false).Err())
		if copied := client.HLen(ctx, fmt.Sprint("copy", i)).Val(); copied == 0 || copied > found {
			t.Fatalf("the copy has %d fields after %d", copied, found)
		}
	}
}

func TestWalksWaitForALongCopy(t *testing.T) {
	skipIfShort(t)
	specs := harness.Three(1, 2)
	specs[1].Extra = "[client]\ntimeout = \"1s\"\n"
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, c.Start())
	must(t, c.AwaitServing(leaderBound))
	client, walker, ctx := dialPatiently(t, c.Nodes[0]), dialPatiently(t, c.Nodes[1]), t.Context()
	inPipelines(t, client, 1000, func(int) []any {
		push := []any{"RPUSH", "list"}
		for i := range 1000 {
			push = append(push, i)
		}
		return push
	})
	walks := [][]any{{"DBSIZE"}, {"KEYS", "*"}, {"SCAN", 0, "COUNT", 1000}, {"RANDOMKEY"}, {"EVAL", "return redis.call('dbsize')", 0}}
	stop := keepCalling(t, 100*time.Millisecond, func(i int) error { return walker.Do(ctx, walks[i%len(walks)]...).Err() })
	defer stop()
	start := time.Now()
	must(t, client.Copy(ctx, "list", "copy", 0, false).Err())
	t.Logf("the copy took %v", time.Since(start))
}
