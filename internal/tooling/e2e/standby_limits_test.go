//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/pointtest"
)

// watchMemory samples the anonymous memory of processes until peaks returns the highest of each, in MiB.
func watchMemory(t testing.TB, processes ...*harness.Process) (peaks func() []int64) {
	ctx, stop := context.WithCancel(t.Context())
	highest := make([]int64, len(processes))
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			for i, p := range processes {
				_, anonymous, _ := (&harness.Node{Process: p}).RSS() // The process may have ended.
				highest[i] = max(highest[i], anonymous>>20)
			}
		}
	})
	return func() []int64 {
		stop()
		sampler.Wait()
		return highest
	}
}

// damageNewestFile flips a bit in the newest data file, and returns its name and a function that repairs it.
func damageNewestFile(t *testing.T, dir string) (name string, repair func()) {
	paths, err := filepath.Glob(filepath.Join(dir, "data", "*"))
	must(t, err)
	path := paths[len(paths)-1]
	whole, err := os.ReadFile(path)
	must(t, err)
	damaged := slices.Clone(whole)
	damaged[len(damaged)/2] ^= 1
	must(t, os.WriteFile(path, damaged, 0o600))
	return filepath.Base(path), func() { must(t, os.WriteFile(path, whole, 0o600)) }
}

func TestStandbyStopsBeforeDamage(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	primary := emptyNode(t, 8, 1)
	standby := emptyNode(t, 8, 1, 2)
	dir := filepath.Join(t.TempDir(), "points")
	wantStandby(t, standby, 0, "is a standby", "demote")
	saver := runFollower(t, primary.HTTP, dir, "1h")
	follower := runFollower(t, standby.HTTP, dir, "1h")
	awaitStandbyPoint(t, standby)

	// Each round leaves the standby a whole point, a damaged one and another whole one.
	fallBehind := func(round int) (repair func()) {
		stopFollower(t, follower)
		repliesTo(t, primary, fmt.Sprint("SET before ", round))
		awaitPoint(t, dir)
		repliesTo(t, primary, fmt.Sprintf("MSET a %[1]d b %[1]d c %[1]d d %[1]d", round))
		awaitPoint(t, dir)
		name, repair := damageNewestFile(t, dir)
		repliesTo(t, primary, fmt.Sprint("SET after ", round))
		awaitPoint(t, dir)
		follower = runFollower(t, standby.HTTP, dir, "1h")
		awaitStandbyProblem(t, standby, name)
		wantStandby(t, standby, 0, "equals the point", "check", dir)
		return repair
	}
	fallBehind(1)()
	awaitStandbyPoint(t, standby)
	fallBehind(2)
	stopFollower(t, saver)
	wantStandby(t, standby, 0, "the later points are left out", "promote", dir, "--force")
	if got := fmt.Sprint(repliesTo(t, standby, "MGET before a b c d after")); got != "[[2 1 1 1 1 1]]" {
		t.Fatalf("the standby has opened with %s", got)
	}
	awaitPoint(t, dir)
	wantStandby(t, primary, 0, "is a standby", "demote", "--discard")
	runFollower(t, primary.HTTP, dir, "1h")
	awaitStandbyPoint(t, primary)
	wantStandby(t, primary, 0, "equals the point", "check", dir)
}

func TestStandbyCatchesUpInBoundedMemory(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const backlog = 1100 // more than one run takes
	const limitMiB = 150 // less than the backlog's data
	primary := emptyNode(t, 8, 1)
	standby := emptyNode(t, 8, 1, 2)
	dir := filepath.Join(t.TempDir(), "points")
	wantStandby(t, standby, 0, "is a standby", "demote")
	q := fillJobQueue(t, primary, "list", 1e6, 1000)
	saver := runFollower(t, primary.HTTP, dir, "1h")
	follower := runFollower(t, standby.HTTP, dir, "1h")
	awaitStandbyPoint(t, standby)
	stopFollower(t, follower)
	stopFollower(t, saver)

	points, err := pointtest.Open(t.Context(), dir, primary.Post)
	must(t, err)
	for i := range backlog {
		must(t, q.add(100))
		repliesTo(t, primary, fmt.Sprintf("SET key%d %s", i, strings.Repeat("v", 100_000)), fmt.Sprint("DEL key", i-500), "INCR points")
		_, err := points.Save(t.Context(), false)
		must(t, err)
	}
	points.Close()

	start := time.Now()
	follower = runFollower(t, standby.HTTP, dir, "1h")
	peaks := watchMemory(t, follower)
	runFollower(t, primary.HTTP, dir, "1h")
	awaitStandbyPoint(t, standby)
	peak := peaks()[0]
	t.Logf("follow has caught up in %v and %d MiB", time.Since(start), peak)
	if peak > limitMiB {
		t.Errorf("follow has taken %d MiB, want at most %d", peak, limitMiB)
	}
	wantStandby(t, standby, 0, "equals the point", "check", dir)
	wantStandby(t, standby, 0, "no point is half applied", "promote", "--as-is")
	wantSameReplies(t, primary, standby, "GET points", "DBSIZE", "LRANGE jobs 0 -1")
}
