//go:build redis

package rediscopy

import (
	"cmp"
	"context"
	"fmt"
	"net"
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

// program is the path of a server.
type program string

var (
	redisServer  = program(cmp.Or(os.Getenv("SHARDKV_REDIS_SERVER"), "redis-server"))
	redis6Server = program(cmp.Or(os.Getenv("SHARDKV_REDIS6_SERVER"), string(redisServer)))
	redis8Server = program(cmp.Or(os.Getenv("SHARDKV_REDIS8_SERVER"), "redis-server"))
	valkeyServer = program(cmp.Or(os.Getenv("SHARDKV_VALKEY_SERVER"), "valkey-server"))
)

func onBoth(t *testing.T, test func(*testing.T, program)) {
	t.Parallel()
	t.Run("redis", func(t *testing.T) { test(t, redisServer) })
	t.Run("valkey", func(t *testing.T) { test(t, valkeyServer) })
}

func startRedis(t *testing.T, args ...string) Endpoint { return redisServer.start(t, args...) }

func (p program) start(t *testing.T, args ...string) Endpoint {
	return p.startAt(t, freePort(t), t.TempDir(), args...)
}

func (p program) startAt(t *testing.T, port, dir string, args ...string) Endpoint {
	cmd := exec.CommandContext(t.Context(), string(p), append([]string{"--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", dir,
		"--requirepass", "sesame", "--masterauth", "sesame", "--repl-diskless-sync-delay", "0"}, args...)...)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	e := Endpoint{Addr: "127.0.0.1:" + port, Password: "sesame"}
	check(t, harness.Await(bound, func(ctx context.Context) error {
		_, err := inspect(ctx, "server", e)
		return err
	}))
	return e
}

// restart saves the server's data, stops it and starts it again.
func (p program) restart(t *testing.T, e Endpoint, args ...string) {
	run(t, dialNode(t, e), "save")
	p.crash(t, e, args...)
}

// crash starts the server again from its last dump, if it has one.
func (p program) crash(t *testing.T, e Endpoint, args ...string) {
	dir := run(t, dialNode(t, e), "config get dir").([]any)[1].(string)
	p.startAt(t, shutDown(t, e), dir, args...)
}

// shutDown saves nothing, and returns once the port is free.
func shutDown(t *testing.T, e Endpoint) (port string) {
	dialNode(t, e).do(t.Context(), "shutdown", "nosave")
	check(t, harness.Await(bound, func(context.Context) error {
		l, err := net.Listen("tcp", e.Addr)
		if err == nil {
			l.Close()
		}
		return err
	}))
	return strings.TrimPrefix(e.Addr, "127.0.0.1:")
}

// startCluster starts a node for each list of arguments. The first two share the slots.
func (p program) startCluster(t *testing.T, args ...[]string) (nodes []client) {
	for i, own := range args {
		bus := freePort(t)
		e := p.start(t, append([]string{"--cluster-enabled", "yes", "--cluster-port", bus}, own...)...)
		node := dialNode(t, e)
		if i < 2 {
			run(t, node, fmt.Sprint("cluster addslotsrange ", i*8192, i*8192+8191))
		}
		run(t, node, fmt.Sprint("cluster set-config-epoch ", i+1))
		for _, other := range nodes {
			run(t, other, "cluster meet "+strings.Replace(e.Addr, ":", " ", 1)+" "+bus)
		}
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		await(t, node, "cluster info", "cluster_state:ok")
		for _, other := range nodes {
			await(t, node, "cluster nodes", nodeID(t, other))
		}
	}
	return nodes
}

func nodeID(t *testing.T, node client) string { return run(t, node, "cluster myid").(string) }

// await repeats a command until its reply contains want.
func await(t *testing.T, c client, line, want string) {
	t.Helper()
	check(t, harness.Await(bound, func(ctx context.Context) error {
		if r := c.do(ctx, words(line)...); !strings.Contains(fmt.Sprint(r.Val()), want) {
			return fmt.Errorf("%s: got %.300v, %v; want %q", line, r.Val(), r.Err(), want)
		}
		return nil
	}))
}

// dialNode follows no redirects and survives restarts.
func dialNode(t *testing.T, e Endpoint) client {
	c := (&server{Endpoint: e}).openNode(e.Addr, 0, noLimit)
	t.Cleanup(func() { c.Close() })
	return c
}

func startShardkv(t *testing.T, redirect bool, env ...string) (*harness.Node, Endpoint) {
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 8, CtrlerReplicas: 1, GroupReplicas: 1, Password: "other", Redirect: redirect},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}, Env: env}, harness.Spec{Name: "b", Groups: []int{2}, Env: env})
	check(t, err)
	t.Cleanup(func() { c.Close() })
	check(t, c.Start())
	check(t, c.AwaitServing(bound))
	return c.Nodes[0], Endpoint{Addr: c.Nodes[0].Client, Password: "other"}
}

func dial(t *testing.T, e Endpoint, db int) client {
	s, err := inspect(t.Context(), "server", e)
	check(t, err)
	c := s.open(db, noLimit)
	t.Cleanup(func() { c.Close() })
	return c
}

// run sends lines of words and returns the last reply.
func run(t *testing.T, c client, lines ...string) (last any) {
	t.Helper()
	commands := make([]command, len(lines))
	for i, line := range lines {
		commands[i] = words(line)
	}
	for _, r := range c.pipeline(t.Context(), commands) {
		check(t, r.Err())
		last = r.Val()
	}
	return last
}

func words(line string) (c command) {
	for word := range strings.SplitSeq(line, " ") {
		c = append(c, word)
	}
	return c
}

func numbered(n int, format string) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf(format, i+1))
	}
	return lines
}

func importAll(ctx context.Context, from, to Endpoint) (r Result, skips []Problem, err error) {
	r, err = Import(ctx, Options{Redis: URL{from, allDatabases}, Shardkv: to, Progress: func(_, _ int64) {}, Report: func(s Problem) { skips = append(skips, s) }, Replace: true})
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
		items := run(t, c, "hgetall "+name).([]any)
		times, err := c.fieldTimes(t.Context(), name, items)
		check(t, err)
		for i, at := range times {
			if at != noExpiry {
				items[2*i+1] = []any{items[2*i+1], at}
			}
		}
		content = pairs(items)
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

func startCopier(t *testing.T) copier {
	c := newCopier(t.Context(), dial(t, startRedis(t), 0).server, dial(t, startRedis(t), 0).server, 0)
	t.Cleanup(c.close)
	return c
}
