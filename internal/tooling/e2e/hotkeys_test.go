//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// TestHotKeys: two hot keys of one group are named, followers answer their reads
// without ever being stale, and the suggested move parts them.
func TestHotKeys(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startLiveShard(t, 16, append(harness.Three(1, 2), harness.Spec{Name: "g"})).c
	n, keys := c.Node("g"), keysOnTwoShards(t, c.Node("g"), 1)
	for _, key := range keys {
		heat(t, c, key)
	}
	awaitFollower(t, c)
	hot := awaitHotKeys(t, n, func(a, b api.HotKey) bool { return a.Spread && b.Spread && a.Writes > 0 })
	var shards []api.Shard
	must(t, n.Get(t.Context(), "/v1/shards", &shards))
	for _, k := range hot {
		if !slices.Contains(keys, k.Key) || k.DB != 0 || k.GID != 1 || shards[k.Shard].Reads == 0 {
			t.Errorf("%+v on %+v", k, shards[k.Shard])
		}
	}
	out, _, _ := n.CLI(time.Minute, "hotkeys")
	t.Log("\n" + out)
	move := strings.Fields(regexp.MustCompile(`group move \d+ 2`).FindString(out))
	if _, stderr, status := n.CLI(time.Minute, append(move, "--wait")...); status != 0 {
		t.Fatalf("the suggested move %q: %s", move, stderr)
	}
	awaitHotKeys(t, n, func(a, b api.HotKey) bool { return a.GID != b.GID })

	victim := leader(t, c, 1) // It wakes up with an old state, and believes that it leads.
	must(t, victim.Pause())
	awaitOther(t, c, 1, victim)
	must(t, victim.Resume())
	must(t, c.AwaitServing(leaderBound))
	awaitFollower(t, c)
}

func keysOnTwoShards(t *testing.T, n *harness.Node, gid uint32) (keys []string) {
	for i, taken := 0, -1; len(keys) < 2; i++ {
		var at api.Location
		must(t, n.Get(t.Context(), fmt.Sprint("/v1/locate?key=hot", i), &at))
		if at.GID == gid && at.Shard != taken {
			keys, taken = append(keys, at.Key), at.Shard
		}
	}
	return keys
}

func awaitHotKeys(t *testing.T, n *harness.Node, ok func(a, b api.HotKey) bool) (hot []api.HotKey) {
	t.Helper()
	must(t, harness.Await(time.Minute, func(context.Context) error {
		out, stderr, _ := n.CLI(time.Minute, "hotkeys", "-o", "json")
		if hot = nil; json.Unmarshal([]byte(out), &hot) != nil || len(hot) != 2 || !ok(hot[0], hot[1]) {
			return fmt.Errorf("hotkeys: %s%s", out, stderr)
		}
		return nil
	}))
	return hot
}

// heat increments a key and reads it through every node until the test ends. No
// read may return less than a command that ended before it began.
func heat(t *testing.T, c *harness.Cluster, key string) {
	var wg sync.WaitGroup
	var seen atomic.Int64
	t.Cleanup(wg.Wait)
	repeat := func(n *harness.Node, commands ...[]string) {
		conn := &harness.Client{Addr: n.Client}
		defer conn.Close()
		for tick := time.Tick(10 * time.Millisecond); t.Context().Err() == nil; <-tick {
			floor := seen.Load()
			for _, r := range conn.Pipeline(commands...) {
				got, _ := strconv.ParseInt(fmt.Sprint(r.Reply), 10, 64)
				if r.Err == nil && got < floor {
					t.Errorf("%s is %v at %s, after it was %d", key, r.Reply, n.Name, floor)
					return
				}
				seen.Store(max(got, seen.Load()))
			}
		}
	}
	wg.Go(func() { repeat(c.Node("g"), []string{"INCR", key}) })
	for _, n := range c.Nodes {
		wg.Go(func() { repeat(n, slices.Repeat([][]string{{"GET", key}}, 64)...) })
	}
}
