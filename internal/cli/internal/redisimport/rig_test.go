//go:build redis

package redisimport

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

const bound = time.Minute

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func freePort(t *testing.T) string {
	addrs, err := harness.FreeAddrs("127.0.0.1", 1)
	check(t, err)
	return strings.TrimPrefix(addrs[0], "127.0.0.1:")
}

func startRedis(t *testing.T, args ...string) Endpoint {
	port := freePort(t)
	cmd := exec.CommandContext(t.Context(), cmp.Or(os.Getenv("SHARDKV_REDIS_SERVER"), "redis-server"),
		append([]string{"--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", t.TempDir(), "--requirepass", "sesame"}, args...)...)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	e := Endpoint{Addr: "127.0.0.1:" + port, Password: "sesame"}
	check(t, harness.Await(bound, func(ctx context.Context) error {
		_, err := inspect(ctx, "server", e)
		return err
	}))
	return e
}

func startRedisCluster(t *testing.T) Endpoint {
	var nodes []client
	for i := range 2 {
		bus := freePort(t)
		e := startRedis(t, "--cluster-enabled", "yes", "--cluster-port", bus)
		node := (&server{Endpoint: e}).open(0)
		defer node.Close()
		run(t, node, fmt.Sprint("cluster addslotsrange ", i*8192, i*8192+8191))
		for _, other := range nodes {
			run(t, other, "cluster meet "+strings.Replace(e.Addr, ":", " ", 1)+" "+bus)
		}
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		check(t, harness.Await(bound, func(ctx context.Context) error {
			if info := node.ClusterInfo(ctx).Val(); !strings.Contains(info, "cluster_state:ok") {
				return fmt.Errorf("not formed: %s", info)
			}
			return nil
		}))
	}
	return nodes[0].server.Endpoint
}

func startShardkv(t *testing.T, redirect bool) (*harness.Node, Endpoint) {
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 8, CtrlerReplicas: 1, GroupReplicas: 1, Password: "other", Redirect: redirect},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "b", Groups: []int{2}})
	check(t, err)
	t.Cleanup(func() { c.Close() })
	check(t, c.Start())
	check(t, c.AwaitServing(bound))
	return c.Nodes[0], Endpoint{Addr: c.Nodes[0].Client, Password: "other"}
}

func dial(t *testing.T, e Endpoint, db int) client {
	s, err := inspect(t.Context(), "server", e)
	check(t, err)
	c := s.open(db)
	t.Cleanup(func() { c.Close() })
	return c
}

// run sends lines of words and returns the last reply.
func run(t *testing.T, c client, lines ...string) (last any) {
	t.Helper()
	commands := make([]command, len(lines))
	for i, line := range lines {
		for word := range strings.SplitSeq(line, " ") {
			commands[i] = append(commands[i], word)
		}
	}
	for _, r := range c.pipeline(t.Context(), commands) {
		check(t, r.Err())
		last = r.Val()
	}
	return last
}

func numbered(n int, format string) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf(format, i+1))
	}
	return lines
}

func importAll(ctx context.Context, from, to Endpoint) (r Result, skips []Skip, err error) {
	r, err = Run(ctx, Options{Source{from, allDatabases}, to, func(_, _ int64) {}, func(s Skip) { skips = append(skips, s) }})
	return r, skips, err
}

// dump renders all of a key that an import preserves.
func dump(t *testing.T, c client, name string) string {
	var content any
	kind := run(t, c, "type "+name)
	switch kind {
	case "string":
		content = run(t, c, "get "+name)
	case "hash":
		content = pairs(run(t, c, "hgetall "+name))
	case "set":
		content = slices.Sorted(slices.Values(c.SMembers(t.Context(), name).Val()))
	case "zset":
		content = c.ZRangeWithScores(t.Context(), name, 0, -1).Val()
	case "list":
		content = run(t, c, "lrange "+name+" 0 -1")
	case "stream":
		info := pairs(run(t, c, "xinfo stream "+name))
		parts := []any{info["last-generated-id"], info["entries-added"], info["max-deleted-entry-id"]}
		for _, reply := range run(t, c, "xinfo groups "+name).([]any) {
			group := pairs(reply)
			delete(group, "lag") // derived, and differently by each release
			pending := run(t, c, fmt.Sprintf("xpending %s %s - + 10000", name, group["name"])).([]any)
			for _, p := range pending {
				entry := p.([]any)
				entry[2] = entry[2].(int64) / time.Hour.Milliseconds() // the idle time
			}
			parts = append(parts, group, pending)
		}
		content = append(parts, run(t, c, "xrange "+name+" - +"))
	}
	return fmt.Sprintln(kind, run(t, c, "pexpiretime "+name), content)
}

func wantEqual(t *testing.T, src, dst client, names ...string) {
	t.Helper()
	for _, name := range names {
		if got, want := dump(t, dst, name), dump(t, src, name); got != want || strings.HasPrefix(want, "none") {
			t.Errorf("%q:\n got %.300q\nwant %.300q", name, got, want)
		}
	}
}
