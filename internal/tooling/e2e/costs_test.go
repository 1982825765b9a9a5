//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

func threeWith(t testing.TB, extra string) *harness.Cluster {
	specs := harness.Three(1)
	for i := range specs {
		specs[i].Extra = extra
	}
	c := newCluster(t, harness.Settings{Shards: 256, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, c.Start())
	must(t, c.AwaitServing(leaderBound))
	return c
}

func randomValue(size int) string {
	value := make([]byte, size)
	rand.Read(value)
	return string(value)
}

func TestLargeValuesOnASmallNode(t *testing.T) {
	skipIfShort(t)
	c := threeWith(t, "[memory]\ntotal = \"1GiB\"\n")
	client, ctx := dialPatiently(t, c.Nodes[0]), t.Context()
	for _, load := range []struct{ size, each int }{{100_000, rounds(5, 20)}, {1_000_000, rounds(1, 5)}} {
		value := randomValue(load.size)
		var clients sync.WaitGroup
		for i := range 200 {
			clients.Go(func() {
				for range load.each {
					if err := client.Set(ctx, fmt.Sprint("k", i), value, 0).Err(); err != nil {
						t.Errorf("SET of %d bytes: %v", load.size, err)
						return
					}
				}
			})
		}
		clients.Wait()
	}
	value := randomValue(50 << 20)
	must(t, client.Set(ctx, "long", value, 0).Err())
	payload, err := client.Dump(ctx, "long").Result()
	must(t, err)
	must(t, client.Restore(ctx, "again", 0, payload).Err())
	if got, err := client.Get(ctx, "again").Result(); got != value {
		t.Errorf("the restored string differs: %d bytes, %v", len(got), err)
	}
}

func TestInfoShowsNoFractionAfterARestart(t *testing.T) {
	skipIfShort(t)
	const keys = 300_000
	c := threeWith(t, "")
	client, ctx := dial(t, c.Nodes[0]), t.Context()
	if text := client.Info(ctx, "keyspace").Val(); strings.Contains(text, "db0") {
		t.Errorf("an empty database has a line: %q", text)
	}
	inPipelines(t, client, keys, func(i int) []any { return []any{"SET", fmt.Sprint("k", i), "v"} })
	for _, n := range c.Nodes {
		must(t, n.Kill())
	}
	must(t, c.Start())
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		text, shown := client.Info(ctx, "keyspace").Val(), 0
		if _, err := fmt.Sscanf(text, "# Keyspace\ndb0:keys=%d", &shown); err != nil {
			return fmt.Errorf("INFO says %q", text)
		}
		if shown < keys*9/10 || shown > keys*11/10 {
			t.Errorf("INFO shows %d keys of %d", shown, keys)
		}
		return nil
	}))
}

func TestManyWorkersAwaitManyQueues(t *testing.T) {
	skipIfShort(t)
	workers, queues := 1000, rounds(270, 1080)
	c := threeWith(t, "")
	pop := "BRPOP"
	for i := range queues {
		pop += fmt.Sprint(" {q}", i)
	}
	conns := make([]rawConn, workers)
	for i := range conns {
		conns[i] = dialRaw(t, c.Nodes[0]).block(pop + " 0")
	}
	inPipelines(t, dialPatiently(t, c.Nodes[1]), workers, func(int) []any { return []any{"LPUSH", "{q}269", "job"} })
	for _, conn := range conns {
		conn.expect("*2 $6 {q}269 $3 job")
	}
}

// BenchmarkWalks times DBSIZE and KEYS of 2,000 keys, whose cost must follow neither the size of
// their values nor the keys that were deleted.
func BenchmarkWalks(b *testing.B) {
	for _, data := range []struct {
		name    string
		value   string
		deleted int
	}{{"small", "v", 0}, {"large", randomValue(100_000), 0}, {"compressible", strings.Repeat("v", 100_000), 0}, {"deleted", "v", 150_000}} {
		c := threeWith(b, "")
		client := dialPatiently(b, leader(b, c, 1))
		for i := range 2000 {
			must(b, client.Set(b.Context(), fmt.Sprint("k", i), data.value, 0).Err())
		}
		inPipelines(b, client, data.deleted, func(i int) []any { return []any{"SET", fmt.Sprint("d", i), "v"} })
		inPipelines(b, client, data.deleted, func(i int) []any { return []any{"DEL", fmt.Sprint("d", i)} })
		for _, walk := range [][]any{{"DBSIZE"}, {"KEYS", "none*"}} {
			b.Run(fmt.Sprint(data.name, "/", walk[0]), func(b *testing.B) {
				must(b, client.Do(b.Context(), walk...).Err())
				for b.Loop() {
					must(b, client.Do(b.Context(), walk...).Err())
				}
			})
		}
		must(b, c.Close())
	}
}

// BenchmarkBystanders reports the longest SET beside a command with 100,000 elements.
func BenchmarkBystanders(b *testing.B) {
	const n = 100_000
	c := threeWith(b, "")
	client, bystander := dialPatiently(b, c.Nodes[0]), dialPatiently(b, c.Nodes[1])
	for _, cmd := range []struct {
		head  []any
		words int
	}{
		{[]any{"SADD", "s"}, 1}, {[]any{"ZADD", "z"}, 2}, {[]any{"ZREM", "z"}, 1}, {[]any{"HSET", "h"}, 2}, {[]any{"HEXPIRE", "h", 1000, "FIELDS", n}, 1},
		{[]any{"HPERSIST", "h", "FIELDS", n}, 1}, {[]any{"HSETEX", "h", "EX", 1000, "FIELDS", n}, 2}, {[]any{"HDEL", "h"}, 1},
	} {
		args := cmd.head
		for i := range n * cmd.words {
			args = append(args, i/cmd.words)
		}
		b.Run(cmd.head[0].(string), func(b *testing.B) {
			var longest time.Duration
			for b.Loop() {
				done := make(chan error, 1)
				go func() { done <- client.Do(b.Context(), args...).Err() }()
				for len(done) == 0 {
					start := time.Now()
					must(b, bystander.Set(b.Context(), "other", "v", 0).Err())
					longest = max(longest, time.Since(start))
				}
				must(b, <-done)
			}
			b.ReportMetric(float64(longest.Milliseconds()), "longest-ms")
		})
	}
}
