//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// sitePassword is that of the sites that have one. The others ignore it.
const sitePassword = "hunter0"

// restartWithDisk has a node take its disk for short, or no longer.
func restartWithDisk(t *testing.T, n *harness.Node, short bool) {
	t.Helper()
	_, err := n.Stop()
	must(t, err)
	n.Extra = ""
	if short {
		n.Extra = "[storage]\nmin_free = '1000000GiB'\n"
	}
	must(t, n.Start())
	must(t, harness.Await(leaderBound, n.Serving))
	if short {
		awaitStandbyProblem(t, n, "disk space is short")
	}
}

func followWithPassword(t *testing.T, n *harness.Node, dir string) *harness.Process {
	log := filepath.Join(t.TempDir(), "follow.log")
	p, err := harness.Run(log, []string{"SHARDKV_PASSWORD=" + sitePassword}, "--addr", n.HTTP, "backup", "follow", dir, "--every", "1s")
	must(t, err)
	t.Cleanup(func() {
		_, _ = p.End(syscall.SIGKILL) // it may have ended
		if text, _ := os.ReadFile(log); t.Failed() {
			t.Logf("follow:\n%s", text)
		}
	})
	return p
}

// startStandbyOf makes west the standby of east, and returns the destination once the standby has registered.
func startStandbyOf(t *testing.T, east, west *harness.Node) (dir string, westFollower *harness.Process) {
	dir = filepath.Join(t.TempDir(), "points")
	wantStandby(t, west, 0, "is a standby", "demote")
	followWithPassword(t, east, dir)
	westFollower = followWithPassword(t, west, dir)
	awaitRegisteredPoint(t, west)
	return dir, westFollower
}

// awaitRegisteredPoint waits for a point that follows a standby's registration, which precedes its first point.
func awaitRegisteredPoint(t *testing.T, n *harness.Node) {
	for range 3 {
		awaitStandbyPoint(t, n)
	}
}

// actions returns a write and a script behind ONCE for each number in a range.
func actions(from, to int) (lines []string) {
	for i := from; i < to; i++ {
		lines = append(lines, fmt.Sprintf("ONCE write%d 0 INCR count", i), fmt.Sprintf("ONCE script%d 0 EVAL return(redis.call('incr',KEYS[1])) 1 count", i))
	}
	return lines
}

// wantCounted requires that the actions below a number are answered as if each had run once, in order.
func wantCounted(t *testing.T, n *harness.Node, to int) {
	t.Helper()
	for i, reply := range repliesTo(t, n, actions(0, to)...) {
		if fmt.Sprint(reply) != fmt.Sprint(i+1) {
			t.Fatalf("action %d gets %v", i+1, reply)
		}
	}
	if got := numberAt(t, n, "count"); got != int64(2*to) {
		t.Fatalf("%d of %d actions have run", got, 2*to)
	}
}

func TestUndoneActionsRunAgain(t *testing.T) {
	t.Parallel()
	east, west := emptyNode(t, 8, 1, 2), emptyNode(t, 8, 1)
	wantCounted(t, east, 10)
	dir, _ := startStandbyOf(t, east, west)
	at := awaitPoint(t, dir)[0].Time.Format(time.RFC3339Nano)
	wantCounted(t, east, 20)
	wantBackup(t, east, 1, "not empty", "restore", dir, "--at", at)
	wantBackup(t, east, 0, "", "restore", dir, "--at", at, "--match", "*")
	wantCounted(t, east, 20)

	repliesTo(t, east, "FLUSHALL")
	wantBackup(t, east, 0, "", "restore", dir, "--at", at)
	wantCounted(t, east, 20)
}

func TestLostActionsRunAfterTheWayBack(t *testing.T) {
	t.Parallel()
	east, west := emptyNode(t, 8, 1, 2), emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	wantStandby(t, west, 0, "is a standby", "demote")
	eastFollower := runFollower(t, east.HTTP, dir, "1h")
	runFollower(t, west.HTTP, dir, "1h")
	wantCounted(t, east, 10)
	awaitRegisteredPoint(t, west)
	_, err := eastFollower.End(syscall.SIGKILL)
	must(t, err)
	wantCounted(t, east, 20)
	wantStandby(t, west, 0, "are lost", "promote", dir, "--force")

	runFollower(t, east.HTTP, dir, "1h")
	awaitStandbyProblem(t, east, "--discard")
	conn := &harness.Client{Addr: east.Client}
	defer conn.Close()
	for _, line := range actions(19, 20) {
		if reply, _, err := conn.Do(strings.Fields(line)...); err == nil {
			t.Errorf("the deposed site acknowledges %s with %v", line, reply)
		}
	}
	wantStandby(t, east, 0, "is a standby", "demote", "--discard")
	awaitRegisteredPoint(t, east)
	wantStandby(t, west, 0, "is a standby at", "demote")
	wantStandby(t, east, 0, "with all writes", "promote", dir)
	wantCounted(t, east, 20)
	wantBackup(t, east, 0, "verified", "verify", dir)
}

func TestRecordsOfReadsDoNotFillAShortDisk(t *testing.T) {
	t.Parallel()
	const rounds = 200
	const others = 8 // keys, of which some are in another group than the list
	n := emptyNode(t, 8, 1, 2)
	large := strings.Repeat("v", 60_000)
	repliesTo(t, n, "SET large "+large, "RPUSH jobs"+strings.Repeat(" "+large, 4+others))
	restartWithDisk(t, n, true)

	for i := range rounds {
		replies := repliesTo(t, n,
			fmt.Sprintf("ONCE script%d 0 EVAL return(redis.call('get',KEYS[1])) 1 large", i),
			fmt.Sprintf("ONCE command%d 0 GETEX large PERSIST", i),
			"MULTI", "GET large", "DEL missing", fmt.Sprintf("ONCE exec%d 0 EXEC", i))
		if replies[0] != large || replies[1] != large || !strings.Contains(fmt.Sprint(replies[5]), large) {
			t.Fatalf("the reads get %.100v", replies)
		}
	}
	space := cli(t, n, 0, "space")
	t.Log(space)
	if last := space[strings.LastIndex(strings.TrimSpace(space), "\n"):]; !strings.Contains(last, "records") || strings.Contains(last, "MiB") {
		t.Errorf("the records of %d reads of 60 KB:%s", 3*rounds, last)
	}
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	if _, _, err := conn.Do(strings.Fields("ONCE command0 0 GETEX large PERSIST")...); err == nil || !strings.HasPrefix(err.Error(), "ONCELONG") {
		t.Errorf("a repeated read gets %v", err)
	}
	pops := [][]string{
		{"ONCE a 0 LPOP jobs"}, {"ONCE b 0 BLPOP jobs 1"}, {"ONCE c 0 EVAL return(redis.call('lpop',KEYS[1])) 1 jobs"}, {"MULTI", "LPOP jobs", "ONCE d 0 EXEC"},
	}
	for i := range others {
		pops = append(pops, []string{fmt.Sprintf("ONCE across%d 0 BLPOP empty%d jobs 1", i, i)})
		read := strings.Fields(fmt.Sprintf("ONCE wide%d 0 EVAL redis.call('del',KEYS[1])return(redis.call('get',KEYS[2])) 2 empty%d large", i, i))
		_, _, _ = conn.Do(read...) // It is refused, or its reply is not kept.
		if _, _, err := conn.Do(read...); err == nil || !strings.HasPrefix(err.Error(), "ONCELONG") && !strings.HasPrefix(err.Error(), "OOM") {
			t.Errorf("a repeated read of two keys gets %v", err)
		}
	}
	for _, pop := range pops {
		for range 2 {
			if got := fmt.Sprint(repliesTo(t, n, pop...)); !strings.Contains(got, large) {
				t.Errorf("%q gets %.100s", pop, got)
			}
		}
	}
}

func TestStandbyKeepsItsPointOnAShortDisk(t *testing.T) {
	t.Parallel()
	east, west := emptyNode(t, 8, 1), emptyNode(t, 8, 1)
	repliesTo(t, east, "SET kept 1", "SET other 1")
	dir, _ := startStandbyOf(t, east, west)
	restartWithDisk(t, west, true)
	must(t, east.Kill())
	must(t, east.Start())
	awaitStandbyProblem(t, west, "the next point does not fit, since disk space is short on")
	wantStandby(t, west, 0, "equals the point", "check", dir)

	restartWithDisk(t, west, false)
	awaitStandbyPoint(t, west)

	restartWithDisk(t, west, true)
	repliesTo(t, east, "SET kept 2")
	awaitStandbyProblem(t, west, "does not fit")
	wantStandby(t, east, 0, "is a standby at", "demote")
	wantStandby(t, west, 1, "does not fit", "promote", dir)
	wantStandby(t, east, 0, "is the primary", "promote", dir)
	awaitPoint(t, dir)
	must(t, east.Kill())
	wantStandby(t, west, 0, "are lost", "promote", dir, "--force")
	if got := numberAt(t, west, "kept"); got != 1 {
		t.Errorf("the key has %d", got)
	}
}

func TestIdleStandbyLogsNothing(t *testing.T) {
	t.Parallel()
	const hashes = 20_000
	cluster := startShape(t, 8, 1, 2, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1, 2}},
		harness.Spec{Name: "gateway", Extra: "[client]\ntimeout = '1s'\n"})
	n, gateway := cluster.Nodes[0], cluster.Nodes[1]
	pipe := dial(t, n).Pipeline()
	sendToEach := func(command string, args ...any) {
		for i := range hashes {
			pipe.Do(t.Context(), append([]any{command, fmt.Sprint("hash", i)}, args...)...)
			if i%500 == 499 {
				_, err := pipe.Exec(t.Context())
				must(t, err)
			}
		}
	}
	start := time.Now()
	sendToEach("HSET", "f", "v")
	expiry := time.Now().Add(4*time.Since(start) + 10*time.Second) // A slow machine gets more time.
	sendToEach("PEXPIREAT", expiry.UnixMilli())
	wantStandby(t, n, 0, "is a standby", "demote", "--discard")
	if time.Now().After(expiry) {
		t.Fatal("the hashes have expired before the demotion: nothing is tested")
	}

	must(t, n.Pause())
	for _, line := range []string{"SET a 1", "MSET a 1 b 2 c 3", "EVAL redis.call('set','a',1) 0", "MSET a 1 b 2 c 3 d 4 e 5 f 6 g 7"} {
		conn := &harness.Client{Addr: gateway.Client}
		if _, _, err := conn.Do(strings.Fields(line)...); err == nil {
			t.Errorf("%s has passed a frozen node", line)
		}
		conn.Close()
	}
	must(t, n.Resume())
	<-time.After(time.Until(expiry))
	must(t, harness.Await(20*time.Second, func(context.Context) error {
		before, err := cluster.LogEntries(t.Context())
		must(t, err)
		<-time.After(3 * time.Second)
		if after, err := cluster.LogEntries(t.Context()); err != nil || after > before {
			return fmt.Errorf("%d entries in 3 s, %v", after-before, err)
		}
		return nil
	}))
	wantStandby(t, n, 0, "", "promote", "--as-is")
	must(t, harness.Await(10*time.Second, func(context.Context) error {
		if keys := repliesTo(t, n, "DBSIZE")[0]; fmt.Sprint(keys) != "0" {
			return fmt.Errorf("%v expired keys outlast the promotion", keys)
		}
		return nil
	}))
}

func TestStatusShowsTheFirstLoad(t *testing.T) {
	t.Parallel()
	east, west := emptyNode(t, 8, 1), emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	wantStandby(t, west, 0, "is a standby", "demote")
	runFollower(t, west.HTTP, dir, "1h")
	awaitStandbyProblem(t, west, "no restore point yet")
	for i := range 16 {
		repliesTo(t, east, fmt.Sprint("SET key", i, " ", strings.Repeat(rand.Text(), 40_000)))
	}
	restartWithDisk(t, west, true) // which holds the load up
	runFollower(t, east.HTTP, dir, "1h")
	awaitStandbyProblem(t, west, "loading a point: ")
	if out, _, _ := west.CLI(time.Minute, "status"); strings.Contains(out, "no restore point") {
		t.Errorf("status has an old problem:\n%s", out)
	} else {
		t.Log(out)
	}
	restartWithDisk(t, west, false)
	awaitStandbyPoint(t, west)
}
