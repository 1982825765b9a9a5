//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

func TestPointsFollowAStepOfTheClocks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1}, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}})
	n, dir := c.Nodes[0], t.TempDir()
	n.Env = []string{"SHARDKV_CLOCK_OFFSET=@" + filepath.Join(c.Root, n.Name+".clock")}
	shiftClocks(t, c, -time.Hour, n)
	must(t, c.Start())
	must(t, c.AwaitServing(time.Minute))
	repliesTo(t, n, "SET k good")
	must(t, harness.Await(time.Minute, func(ctx context.Context) error { // The clock counts as in use after a moment.
		shiftClocks(t, c, -time.Hour, n)
		shiftClocks(t, c, 0, n)
		if s, err := n.Status(ctx); err != nil || !strings.Contains(fmt.Sprint(s.Warnings), "clock") {
			return fmt.Errorf("the step was followed at once: %v", err)
		}
		return nil
	}))
	nextPoint := followInto(t, n, dir)
	nextPoint()
	before := time.Now().Format(time.RFC3339Nano)
	repliesTo(t, n, "SET k wrong")
	nextPoint()
	wantBackup(t, n, 0, "replaced: 1", "restore", dir, "--at", before, "--match", "k", "--replace")
	wantPrinted(t, n, "[good]", "GET k")
}

func TestPointsThatHaveStoppedAreAWarning(t *testing.T) {
	t.Parallel()
	c, dir := clockedCluster(t, 1, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "b"}), t.TempDir()
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, b.Kill())
	follow, err := harness.Run(filepath.Join(t.TempDir(), "log"), nil, "--addr", a.HTTP, "backup", "follow", dir, "--every", "1s")
	must(t, err)
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		if s, err := a.Status(ctx); err != nil || s.LastBackup == "" {
			return fmt.Errorf("status shows no backup: %v", err)
		}
		return nil
	}))
	follow.End(syscall.SIGTERM)
	awaitWarning(t, a, "restore points have stopped", false)
	must(t, b.Start())
	restartWithClocks(t, c, 72*time.Hour, a, b)
	awaitWarning(t, b, "restore points have stopped: the last was saved 72h", true)
	cli(t, b, 0, "backup", "unfollow")
	awaitWarning(t, a, "restore points have stopped", false)
}

func TestKeptKeysThatDifferAreNamed(t *testing.T) {
	t.Parallel()
	n, dir := emptyNode(t, 8, 1, 2), t.TempDir()
	rewrite := func(fields string) {
		for i := range 97 {
			repliesTo(t, n, fmt.Sprintf("SET page:%d %[1]d", i))
		}
		repliesTo(t, n, "HSET hash "+fields, "SADD set "+fields, "SET long "+counting(5<<20))
	}
	rewrite("a 1 b 2")
	jobs := ""
	for i := range 1000 {
		jobs += fmt.Sprint(" ", i)
	}
	repliesTo(t, n, "RPUSH jobs"+jobs)
	nextPoint := followInto(t, n, dir)
	good := nextPoint()
	repliesTo(t, n, "FLUSHALL")
	nextPoint()
	rewrite("b 2 a 1")
	repliesTo(t, n, "RPUSH jobs new")
	nextPoint()

	restore := []string{"backup", "restore", dir, "--at", good, "--match", "*"}
	out, errs, _ := n.CLI(time.Minute, restore...)
	if !strings.Contains(out, "kept: 101,") || strings.Count(errs, "warning") != 1 || !strings.Contains(errs, `"jobs" is kept, and differs`) {
		t.Errorf("--match:\n%s%s", out, errs)
	}
	if out := cli(t, n, 0, append(restore, "--replace", "--dry-run")...); strings.Count(out, "would be") != 1 || !strings.Contains(out, `replaced: "jobs"`) {
		t.Errorf("--dry-run:\n%s", out)
	}
	var changes []struct{ Change string }
	must(t, json.Unmarshal([]byte(wantBackup(t, n, 0, "", "history", dir, "jobs", "-o", "json")), &changes))
	if got := fmt.Sprint(changes); got != "[{created} {deleted} {created}]" {
		t.Errorf("the history is %s", got)
	}

	page, err := os.ReadFile("../../../docs/undo.md")
	must(t, err)
	merge := regexp.MustCompile(`EVAL "(.*)" 1 jobs`).FindSubmatch(page)[1]
	wantBackup(t, n, 0, "restored: 1 ", "restore", dir, "--at", good, "--match", "jobs", "--db", "0", "--to-db", "9")
	do(t, n, "EVAL", string(merge), "1", "jobs")
	wantPrinted(t, n, "[1001 0 new OK 0]", "LLEN jobs", "LINDEX jobs 0", "LINDEX jobs -1", "SELECT 9", "DBSIZE")
}

func TestMatchOfManyMembersWithAShortTimeout(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	src, dir := emptyNode(t, 4, 1), t.TempDir()
	client := dial(t, src)
	for round := range 30 { // A longer pipeline may outlast the client's timeout on a busy host.
		inPipelines(t, client, 100, func(i int) []any {
			args := []any{"ZADD", "large"}
			for j := range 100 {
				args = append(args, j, 10_000*round+100*i+j)
			}
			return args
		})
	}
	repliesTo(t, src, "MSET a 1 z 2")
	wantBackup(t, src, 0, "", "create", dir)
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}, Env: []string{"SHARDKV_CLIENT_TIMEOUT=300ms"}})
	must(t, c.Start())
	must(t, c.AwaitServing(time.Minute))
	dst := c.Nodes[0]
	wantBackup(t, dst, 0, "restored: 3 ", "restore", dir, "--match", "*")
	wantPrinted(t, dst, "[300000]", "ZCARD large")
	if out, errs, _ := dst.CLI(2*time.Minute, "backup", "restore", dir, "--match", "*"); !strings.Contains(out, "kept: 3,") || errs != "" {
		t.Errorf("a second run:\n%s%s", out, errs)
	}
}
