//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// clockedCluster starts nodes whose clocks shiftClocks can set.
func clockedCluster(t *testing.T, replicas int, specs ...harness.Spec) *harness.Cluster {
	t.Helper()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: replicas, GroupReplicas: replicas}, specs...)
	for _, n := range c.Nodes {
		n.Env = []string{"SHARDKV_CLOCK_OFFSET=@" + filepath.Join(c.Root, n.Name+".clock")}
	}
	shiftClocks(t, c, 0, c.Nodes...)
	must(t, c.Start())
	must(t, c.AwaitServing(time.Minute))
	return c
}

// shiftClocks returns once the nodes that run show the offset.
func shiftClocks(t *testing.T, c *harness.Cluster, offset time.Duration, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		must(t, os.WriteFile(filepath.Join(c.Root, n.Name+".clock"), []byte(offset.String()), 0o644))
	}
	for _, n := range nodes {
		must(t, harness.Await(time.Minute, func(context.Context) error {
			if n.Running() && do(t, n, "TIME").([]any)[0] != unixIn(offset) {
				return fmt.Errorf("the clock of %s is not off by %v", n.Name, offset)
			}
			return nil
		}))
	}
}

func unixIn(d time.Duration) string { return fmt.Sprint(time.Now().Add(d).Unix()) }

// restartWithClocks kills the nodes, and starts them with their clocks shifted.
func restartWithClocks(t *testing.T, c *harness.Cluster, offset time.Duration, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		must(t, n.Kill())
	}
	shiftClocks(t, c, offset, nodes...)
	must(t, c.Start(nodes...))
	must(t, c.AwaitServing(time.Minute))
}

func TestShortClockJumps(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := clockedCluster(t, 3, harness.Three(1, 2)...)
	n := c.Nodes[2]
	do(t, n, "SET", "lives", "v", "EX", "3600")
	unchanged := func(when string) {
		t.Helper()
		do(t, n, "SET", "short", "v", "PX", "1500") // longer than the voters take to compare clocks
		awaitGone(t, n, "short", time.Minute)
		do(t, n, "SET", "plain", "v", "EXAT", unixIn(time.Hour))
		do(t, n, "EVAL", "return redis.call('SET', KEYS[1], 'v', 'EXAT', ARGV[1])", "1", "scripted", unixIn(time.Hour))
		if got := do(t, n, "EXISTS", "lives", "plain", "scripted"); got != int64(3) {
			t.Fatalf("%s: %v of 3 keys exist", when, got)
		}
		if id := do(t, n, "XADD", "stream", "*", "f", "v").(string); id > unixIn(time.Minute) {
			t.Fatalf("%s: stream id %s", when, id)
		}
	}
	shiftClocks(t, c, 24*time.Hour, c.Nodes[:2]...)
	unchanged("two clocks ahead")
	shiftClocks(t, c, 24*time.Hour, n)
	group(t, n, "leave", "2")
	unchanged("all clocks ahead, after a move")
	restartWithClocks(t, c, 24*time.Hour, c.Nodes[:2]...)
	unchanged("two nodes restarted")
	restartWithClocks(t, c, 24*time.Hour, n)
	unchanged("the third node restarted")
	s, err := n.Status(t.Context())
	must(t, err)
	if !strings.Contains(fmt.Sprint(s.Warnings), "has jumped 24h0m0s ahead") {
		t.Errorf("warnings: %q", s.Warnings)
	}
	shiftClocks(t, c, -24*time.Hour, c.Nodes...)
	unchanged("all clocks behind")
	shiftClocks(t, c, 0, c.Nodes...)
	unchanged("all clocks right again")
}

func TestLogTimeAhead(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := clockedCluster(t, 1, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "proxy"})
	n, dir := c.Nodes[1], filepath.Join(t.TempDir(), "backup")
	do(t, n, "SADD", "saved", "v")
	do(t, n, "EXPIRE", "saved", "3600")
	wantBackup(t, n, 0, "", "create", dir)
	restartWithClocks(t, c, 24*time.Hour, c.Nodes...) // as after a long stop
	awaitGone(t, n, "saved", time.Minute)

	shiftClocks(t, c, 0, c.Nodes...)
	wantBackup(t, n, 1, "log time", "restore", dir)
	wantExpiriesRefused(t, n)
	restartWithClocks(t, c, 0, c.Nodes...)
	wantExpiriesRefused(t, n)
}

func wantExpiriesRefused(t *testing.T, n *harness.Node) {
	t.Helper()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	do(t, n, "SET", "k", "old", "EXAT", unixIn(48*time.Hour))
	for _, form := range []string{"SET k new EXAT %s", "set k new get pxat %s000", "GETEX k EXAT %s", "EXPIREAT k %s LT", "PEXPIREAT k %s000"} {
		args := strings.Fields(fmt.Sprintf(form, unixIn(time.Hour)))
		script := append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, args...)
		for _, commands := range [][][]string{{args}, {script}, {{"MULTI"}, args, {"EXEC"}}} {
			got := fmt.Sprint(conn.Pipeline(commands...))
			if value := do(t, n, "GET", "k"); value != "old" || !strings.Contains(got, "log time") {
				t.Fatalf("%v: %s, and the key is %v", commands, got, value)
			}
		}
	}
	if do(t, n, "EXPIREAT", "k", unixIn(-time.Minute)) != int64(1) || do(t, n, "GET", "k") != nil {
		t.Error("an expiry in the past did not delete the key")
	}
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		s, err := n.Status(ctx)
		if err == nil && !strings.Contains(fmt.Sprint(s.Problems), "restore a backup into a new cluster") {
			return fmt.Errorf("problems: %q", s.Problems)
		}
		return err
	}))
}
