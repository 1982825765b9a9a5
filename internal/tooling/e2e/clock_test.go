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

func TestClocksThatBootAheadAreCorrected(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := clockedCluster(t, 3, append(harness.Three(1, 2), harness.Spec{Name: "proxy"})...)
	n, dir := c.Nodes[3], filepath.Join(t.TempDir(), "backup")
	at := unixIn(time.Hour)
	repliesTo(t, n, "HSET saved f v", "EXPIREAT saved "+at, "HEXPIREAT saved "+at+" FIELDS 1 f")
	wantBackup(t, n, 0, "", "create", dir)
	restartWithClocks(t, c, 2*time.Hour, c.Nodes...)
	awaitGone(t, n, "saved", time.Minute)
	do(t, n, "SET", "session", "v", "EX", "600")

	shiftClocks(t, c, 0, n)
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	early := []string{"EVAL", "return redis.call('EXPIREAT', 'session', ARGV[1])", "0", at}
	if got := fmt.Sprint(conn.Pipeline(early)); !strings.Contains(got, "log time") {
		t.Errorf("while only one clock is corrected: %s", got)
	}
	shiftClocks(t, c, 0, c.Nodes...)
	wantTimesRight(t, n)
	restartWithClocks(t, c, 0, c.Nodes...)
	group(t, n, "leave", "2")
	wantTimesRight(t, n)
	if left := do(t, n, "TTL", "session").(int64); left < 300 || left > 600 || do(t, n, "EXISTS", "saved") != int64(0) {
		t.Errorf("the session has %d s left, or an expired key is back", left)
	}
	wantBackup(t, n, 0, "", "restore", dir, "--match", "saved")
	wantPrinted(t, n, fmt.Sprintf("[%s [%[1]s]]", at), "EXPIRETIME saved", "HEXPIRETIME saved FIELDS 1 f")

	dir = filepath.Join(t.TempDir(), "corrected")
	wantBackup(t, n, 0, "", "create", dir)
	other := emptyNode(t, 16, 1)
	wantBackup(t, other, 0, "", "restore", dir)
	wantPrinted(t, other, fmt.Sprintf("[%s [%[1]s]]", at), "EXPIRETIME saved", "HEXPIRETIME saved FIELDS 1 f")
}

func TestClockIsCorrectedWhileItsHostIsDown(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const years = 3 * 365 * 24 * time.Hour
	c := clockedCluster(t, 1, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1, 2}})
	n := c.Nodes[0]
	do(t, n, "SET", "session", "v", "EX", "600")
	restartWithClocks(t, c, -years, n)
	do(t, n, "SET", "lock", "v", "PX", "1000")
	awaitGone(t, n, "lock", 30*time.Second)
	restartWithClocks(t, c, 0, n)
	wantTimesRight(t, n)
	wantPrinted(t, n, "[v]", "GET session")

	restartWithClocks(t, c, years, n)
	awaitGone(t, n, "session", time.Minute)
	restartWithClocks(t, c, 0, n)
	wantTimesRight(t, n)
	wantPrinted(t, n, "[0]", "EXISTS session")
}

// wantTimesRight tries relative and absolute times alone, in a script and in a transaction.
func wantTimesRight(t *testing.T, n *harness.Node) {
	t.Helper()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	at := unixIn(time.Hour)
	for _, form := range []string{"SET k new EXAT %s", "GETEX k EXAT %s", "EXPIREAT k %s", "PEXPIREAT k %s000", "MSETEX 3 k 1 a 2 b 3 EXAT %s"} {
		args := strings.Fields(fmt.Sprintf(form, at))
		script := append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, args...)
		for _, commands := range [][][]string{{args}, {script}, {{"MULTI"}, args, {"EXEC"}}} {
			do(t, n, "SET", "k", "old")
			got := fmt.Sprint(conn.Pipeline(commands...))
			if left := do(t, n, "TTL", "k").(int64); left < 3500 || left > 3660 || fmt.Sprint(do(t, n, "EXPIRETIME", "k")) != at {
				t.Fatalf("%v: %s, and the key has %d s left", commands, got, left)
			}
		}
	}
	do(t, n, "DEL", "stream")
	if id := do(t, n, "XADD", "stream", "*", "f", "v").(string); id < unixIn(-time.Minute) || id > unixIn(time.Minute) {
		t.Errorf("stream id %s", id)
	}
	do(t, n, "SET", "lock", "v", "PX", "1000")
	awaitGone(t, n, "lock", 30*time.Second)
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		s, err := n.Status(ctx)
		if err == nil && len(s.Problems) > 0 {
			return fmt.Errorf("problems: %q", s.Problems)
		}
		return err
	}))
}

func TestStandbyReloadsAfterItsClockIsCorrected(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	primary := emptyNode(t, 16, 1)
	c := clockedCluster(t, 1, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1, 2}})
	standby, dir := c.Nodes[0], filepath.Join(t.TempDir(), "points")
	soon, late := unixIn(time.Hour), unixIn(3*time.Hour)
	repliesTo(t, primary, "SET soon v EXAT "+soon, "SET late v EXAT "+late)
	restartWithClocks(t, c, 2*time.Hour, standby)
	wantStandby(t, standby, 0, "is a standby", "demote")
	runFollower(t, primary.HTTP, dir, "1h")
	runFollower(t, standby.HTTP, dir, "1h")
	awaitStandbyPoint(t, standby)

	restartWithClocks(t, c, 0, standby)
	awaitStandbyPoint(t, standby)
	wantStandby(t, standby, 0, "", "promote", dir, "--force")
	wantPrinted(t, standby, fmt.Sprintf("[%s %s]", soon, late), "EXPIRETIME soon", "EXPIRETIME late")
}
