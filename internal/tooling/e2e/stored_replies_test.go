//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

const sessions, sessionClients = 500, 200

// sessionRead prolongs a session, and returns the command that reads it.
type sessionRead func(ctx context.Context, p redis.Pipeliner, key string) *redis.Cmd

func readByScript(ctx context.Context, p redis.Pipeliner, key string) *redis.Cmd {
	return p.Eval(ctx, "redis.call('expire', KEYS[1], 3600) return redis.call('hget', KEYS[1], 'data')", []string{key})
}

func readByMulti(ctx context.Context, p redis.Pipeliner, key string) *redis.Cmd {
	p.Do(ctx, "MULTI")
	p.Do(ctx, "EXPIRE", key, 3600)
	p.Do(ctx, "HGET", key, "data")
	return p.Do(ctx, "EXEC")
}

func readByHGetEx(ctx context.Context, p redis.Pipeliner, key string) *redis.Cmd {
	return p.Do(ctx, "HGETEX", key, "EX", 3600, "FIELDS", 1, "data")
}

// If this fails, the replies that are kept for retries fill disks and slow down moves.
func TestDiskUseFollowsTheData(t *testing.T) {
	skipIfShort(t)
	for _, load := range []sessionLoad{
		{name: "small scripts", read: readByScript, bytes: 3_000, pipelines: 25, depth: 1},
		{name: "pipelined scripts", read: readByScript, bytes: 1_000, pipelines: 2, depth: 20},
		{name: "large scripts", read: readByScript, bytes: 100_000, pipelines: 15, depth: 1},
		{name: "MULTI", read: readByMulti, bytes: 100_000, pipelines: 15, depth: 1},
		{name: "HGETEX", read: readByHGetEx, bytes: 10_000, pipelines: 15, depth: 1},
	} {
		t.Run(load.name, load.check)
	}
}

// sessionLoad has each client send so many pipelines of reads to a node without replicas.
type sessionLoad struct {
	name             string
	read             sessionRead
	bytes            int // of a session
	pipelines, depth int
}

// check runs the load on a short disk, and then moves half of the shards.
func (l sessionLoad) check(t *testing.T) {
	c := startShape(t, 256, 1, 2, harness.Three(1, 2)[0], harness.Spec{Name: "gateway", Extra: "[client]\ntimeout = \"30s\"\n"})
	home, client := c.Nodes[0], dialPatiently(t, c.Nodes[1])
	group(t, home, "leave", "2")
	inPipelines(t, client, sessions, func(i int) []any { return []any{"HSET", fmt.Sprint("session:", i), "data", randomValue(l.bytes)} })
	setDiskShort(t, home, client, true)

	before := directoryBytes(home)
	var clients sync.WaitGroup
	for range sessionClients {
		clients.Go(func() { l.send(t, client) })
	}
	clients.Wait()
	grown := (directoryBytes(home) - before) >> 20

	<-time.After(2 * time.Second) // Replies are dropped after half a second.
	setDiskShort(t, home, client, false)
	group(t, home, "join", "2")
	moved, err := home.Metric(t.Context(), "shardkv_shard_pull_bytes_total")
	must(t, err)
	share := moved / float64(sessions*l.bytes)
	t.Logf("the directory grew by %d MiB, and the move took %.2f of the data", grown, share)
	if grown > 150 || share > 0.8 {
		t.Error("that is too much")
	}
}

func (l sessionLoad) send(t *testing.T, client *redis.Client) {
	for range l.pipelines {
		pipe := client.Pipeline()
		var last *redis.Cmd
		for range l.depth {
			last = l.read(t.Context(), pipe, fmt.Sprint("session:", rand.N(sessions)))
		}
		_, err := pipe.Exec(t.Context())
		if got := len(fmt.Sprint(last.Val())); err != nil || got < l.bytes {
			t.Errorf("a session has %d bytes: %v", got, err)
			return
		}
	}
}

// setDiskShort restarts a node with or without a reserve that no disk has.
func setDiskShort(t *testing.T, n *harness.Node, client *redis.Client, short bool) {
	must(t, n.Kill())
	n.Extra = ""
	if short {
		n.Extra = "[storage]\nmin_free = \"1000000GiB\"\n"
	}
	must(t, n.Start())
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		err := client.Set(ctx, "probe", 1, 0).Err()
		if short && redis.HasErrorPrefix(err, "OOM") || !short && err == nil {
			return n.Serving(ctx)
		}
		return fmt.Errorf("SET: %v", err)
	}))
}

func directoryBytes(n *harness.Node) (bytes int64) {
	_ = filepath.Walk(n.Dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // a compaction may have removed the file
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
