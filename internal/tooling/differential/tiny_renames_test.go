//go:build redis

package differential

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

// A single client seldom has a half-written key at the instant of a backup or a crash. Clients that
// rename keys of many parts back and forth nearly always do, and the content stays known.

// renamedKeys creates two keys of each type.
func (c *comparison) renamedKeys() (keys []string) {
	const elements = 30
	for i := range 2 {
		newKey := func(kind string) string {
			keys = append(keys, fmt.Sprint(kind, i))
			return keys[len(keys)-1]
		}
		c.send("SET " + newKey("string") + " " + strings.Repeat("abcdefg", 10*elements))
		c.fill("RPUSH "+newKey("list"), "%0150d", elements)
		c.fill("SADD "+newKey("set"), "m%d", elements)
		c.fill("HSET "+newKey("hash"), "f%[1]d %0150[1]d", elements)
		c.fill("ZADD "+newKey("zset"), "%[1]d m%[1]d", elements)
		stream := newKey("stream")
		c.repeat("XADD "+stream+" %d f v", elements)
		c.send("XGROUP CREATE "+stream+" g 0", "XREADGROUP GROUP g c COUNT 9 STREAMS "+stream+" >")
	}
	return keys
}

func otherName(key string) string { return key + "-renamed" }

const writerName = "writer"

// writers are concurrent clients of the gateway.
type writers struct {
	t       *testing.T
	client  *goredis.Client
	mayFail atomic.Bool
	renames atomic.Int64
}

func (r tinyRound) newWriters(t *testing.T) *writers {
	client := goredis.NewClient(&goredis.Options{
		Addr: r.gateway.Client, ClientName: writerName, Protocol: 2, PoolSize: 32, MaxRetries: -1, ReadTimeout: tinyTimeout,
	})
	t.Cleanup(func() { client.Close() })
	return &writers{t: t, client: client}
}

// keepRenaming has a client for each key, until ctx ends.
func (w *writers) keepRenaming(ctx context.Context, keys []string) {
	for _, key := range keys {
		from, to := key, otherName(key)
		inBackground(ctx, w.t, func() error {
			err := w.client.Rename(context.Background(), from, to).Err()
			if err != nil && !w.mayFail.Load() {
				return fmt.Errorf("RENAME %s %s: %w", from, to, err)
			}
			from, to = to, from
			w.renames.Add(1)
			return nil
		})
	}
}

func (w *writers) awaitRenames(more int) {
	want := w.renames.Load() + int64(more)
	check(w.t, harness.Await(tinyTimeout, func(context.Context) error {
		if w.renames.Load() < want {
			return errors.New("too few renames have ended")
		}
		return nil
	}))
}

// renames moves shards, takes backups and restarts a node during renames. Each key must be whole
// under one of its names.
func (r tinyRound) renames(t *testing.T) {
	c := r.begin(t, mixedGrammar)
	keys, backups := c.renamedKeys(), []string{t.TempDir(), t.TempDir(), t.TempDir()}
	t.Run("writes", func(t *testing.T) {
		r.keepMoving(t)
		w := r.newWriters(t)
		w.keepRenaming(t.Context(), keys)
		for _, dir := range backups {
			w.awaitRenames(2 * len(keys))
			check(t, r.run("backup", "create", dir))
		}
		crashed := r.Nodes[1+c.random.IntN(4)] // neither the ctrler nor the gateway
		check(t, crashed.Kill())
		check(t, crashed.Start())
		w.awaitRenames(4 * len(keys))
	})
	r.awaitVoters(t)
	check(t, r.run("verify"))
	checkWhole := func() {
		for _, key := range keys {
			c.ours(plain("RENAMENX", otherName(key), key))
		}
		c.checkContents()
	}
	checkWhole()
	for _, dir := range backups {
		c.ours(plain("FLUSHALL"))
		check(t, r.run("backup", "restore", dir))
		checkWhole()
	}
}
