//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/backup/archive"
	"shardkv/internal/tooling/harness"
)

func runFollower(t testing.TB, addr, dir, keep string) *harness.Process {
	return runFollowerOf(t, thisRelease, addr, dir, "--keep", keep)
}

func runFollowerOf(t testing.TB, bin, addr, dir string, flags ...string) *harness.Process {
	log := filepath.Join(t.TempDir(), "follow.log")
	p, err := harness.RunBinary(bin, log, append([]string{"--addr", addr, "backup", "follow", dir, "--every", "1s"}, flags...)...)
	must(t, err)
	t.Cleanup(func() {
		_, _ = p.End(syscall.SIGKILL) // it may have ended
		if t.Failed() {
			text, _ := os.ReadFile(log)
			t.Logf("follow:\n%s", text)
		}
	})
	return p
}

func stopFollower(t *testing.T, follower *harness.Process) {
	t.Helper()
	if status, err := follower.End(syscall.SIGTERM); status != 0 || err != nil {
		t.Fatalf("after SIGTERM: exit status %d, %v", status, err)
	}
}

// awaitListed waits until the oldest and the newest point have so many keys.
func awaitListed(t *testing.T, n *harness.Node, dir string, oldest, newest int64) {
	t.Helper()
	must(t, harness.Await(time.Minute, func(context.Context) error {
		out, errs, _ := n.CLI(time.Minute, "backup", "list", dir, "-o", "json")
		var points []archive.Point
		if json.Unmarshal([]byte(out), &points) != nil || points[0].Keys != oldest || points[len(points)-1].Keys != newest {
			return fmt.Errorf("backup list: %s%s", out, errs)
		}
		return nil
	}))
}

func TestFollowOutlivesFaults(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 8, 3, 2, harness.Three(1, 2)...)
	lost, n := c.Nodes[0], c.Nodes[1]
	other := emptyNode(t, 3, 1)
	dir := filepath.Join(t.TempDir(), "points")
	wantBackup(t, n, 2, "1s or more", "follow", dir, "--every", "10ms")
	wantBackup(t, n, 2, "positive", "follow", dir, "--keep", "0s")

	repliesTo(t, n, "SET a 1")
	follower := runFollower(t, lost.HTTP, dir, "1h")
	awaitListed(t, n, dir, 1, 1)
	wantBackup(t, other, 1, "another cluster", "follow", dir)
	wantBackup(t, n, 1, "already holds", "create", dir)

	must(t, lost.Kill())
	repliesTo(t, n, "MSET b 2 c 3")
	awaitListed(t, n, dir, 1, 3)
	wantBackup(t, lost, 1, "cannot be reached", "follow", t.TempDir())

	_, err := follower.End(syscall.SIGKILL)
	must(t, err)
	wantBackup(t, n, 0, "verified", "verify", dir)
	wantBackup(t, other, 1, "needs a new destination", "follow", dir)
	wantBackup(t, &harness.Node{HTTP: n.HTTP + "," + other.HTTP}, 1, "different clusters", "follow", dir)

	repliesTo(t, n, "DEL a")
	follower = runFollower(t, lost.HTTP+","+n.HTTP, dir, "1s")
	awaitListed(t, n, dir, 2, 2)
	stopFollower(t, follower)
	if at, err := n.Metric(t.Context(), "shardkv_backup_last_success_timestamp_seconds"); at == 0 || err != nil {
		t.Fatalf("the metric shows no point: %v", err)
	}
	wantBackup(t, n, 0, "keys: 2", "verify", dir)
}
