//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/harness"
)

// followBoth makes west the standby of east, and returns the followers once east knows of it.
func followBoth(t *testing.T, east, west *harness.Node, dir string) (ofEast, ofWest *harness.Process) {
	wantStandby(t, west, 0, "is a standby", "demote")
	ofEast = runFollower(t, east.HTTP, dir, "1h")
	ofWest = runFollower(t, west.HTTP, dir, "1h")
	awaitRegistration(t, east)
	awaitWhole(t, west)
	return ofEast, ofWest
}

func awaitSite(t *testing.T, n *harness.Node, ok func(backup.Site) bool) {
	t.Helper()
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		var site backup.Site
		if err := n.Post(ctx, backup.PathRole, backup.RoleRequest{}, &site); err != nil || !ok(site) {
			return fmt.Errorf("%+v, %v", site, err)
		}
		return nil
	}))
}

func awaitRegistration(t *testing.T, n *harness.Node) {
	t.Helper()
	awaitSite(t, n, func(s backup.Site) bool { return s.Shards.Registered() })
}

func awaitWhole(t *testing.T, n *harness.Node) {
	t.Helper()
	awaitSite(t, n, func(s backup.Site) bool { return s.Shards.Whole() })
}

// awaitCopied writes at a primary once that is open, and waits until its standby has the write.
func awaitCopied(t *testing.T, primary, standby *harness.Node) {
	t.Helper()
	awaitWritable(t, primary)
	awaitStandbyPoint(t, standby)
}

func setAll(n *harness.Node) error {
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	_, _, err := conn.Do(strings.Fields("MSET a 1 b 2 c 3 d 4 e 5 f 6")...)
	return err
}

func awaitWritable(t *testing.T, n *harness.Node) {
	t.Helper()
	must(t, harness.Await(time.Minute, func(context.Context) error { return setAll(n) }))
}

func TestStalledFollowerUndoesNoPromotion(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	east, west := emptyNode(t, 8, 1), emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	stalled, _ := followBoth(t, east, west, dir)
	must(t, stalled.Signal(syscall.SIGSTOP))
	catalog, late := filepath.Join(dir, "manifest.json"), filepath.Join(dir, "late")
	must(t, os.Link(catalog, late))
	wantStandby(t, west, 0, "are lost", "promote", dir, "--force")
	repliesTo(t, west, "SET new 1")
	awaitListed(t, west, dir, 0, 1)

	must(t, os.Rename(late, catalog)) // as if the follower had stalled just before that
	must(t, stalled.Signal(syscall.SIGCONT))
	awaitStandbyProblem(t, east, "--discard")
	wantClosedToClients(t, east)
	repliesTo(t, west, "SET newer 1")
	awaitListed(t, west, dir, 0, 2)
	wantBackup(t, west, 0, "verified", "verify", dir)
}

func TestForcedWayBackWithAFastClock(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	spec := harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}
	fast := clockedCluster(t, 1, spec)
	east, west := fast.Nodes[0], emptyNode(t, 16, 1)
	restartWithClocks(t, fast, 5*time.Minute, east)
	dir := filepath.Join(t.TempDir(), "points")
	followBoth(t, east, west, dir)
	wantStandby(t, east, 0, "is a standby at", "demote")
	wantStandby(t, west, 0, "with all writes", "promote", dir)
	awaitCopied(t, west, east)
	wantStandby(t, east, 0, "are lost", "promote", dir, "--force")
	awaitStandbyProblem(t, west, "--discard")
	wantClosedToClients(t, west)
	must(t, setAll(east))
}

func TestOldPrimaryReturnsWithoutItsFollower(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	cluster := startShape(t, 8, 3, 2, harness.Three(1, 2)...)
	east, west := cluster.Nodes[0], emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	follower, _ := followBoth(t, east, west, dir)
	stopFollower(t, follower)
	for _, n := range cluster.Nodes { // One at a time is no reason to wait.
		restartWith(t, n, thisRelease)
		awaitWritable(t, n)
	}

	for _, n := range cluster.Nodes {
		must(t, n.Kill())
	}
	wantStandby(t, west, 0, "are lost", "promote", dir, "--force")
	must(t, cluster.Start(cluster.Nodes[:2]...))
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		s, err := east.Status(ctx)
		if err != nil {
			return err
		}
		if setAll(east) == nil || httpStatus(t, east, "/readyz?scope=client", "") == http.StatusOK {
			t.Fatal("the old primary serves clients")
		}
		if s.Standby == nil || !s.Standby.Unconfirmed {
			return fmt.Errorf("%+v", s.Standby)
		}
		return nil
	}))
	awaitStandbyProblem(t, east, "shardkv standby open")
	wantClosedToClients(t, cluster.Nodes[1])
	bank := startStandbyBank(t, east.Client, cluster.Nodes[1].Client, west.Client)
	bank.awaitTransfers(t)
	bank.stop()
	if got := numberAt(t, west, "transfers"); got < bank.acked.Load() {
		t.Errorf("the new primary has %d of %d transfers", got, bank.acked.Load())
	}
	runFollower(t, east.HTTP, dir, "1h")
	awaitStandbyProblem(t, east, "--discard")
	wantStandby(t, east, 1, "no primary", "open")
}

func TestRestartedPrimaryWaitsOnlyForARegisteredStandby(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	east, west := emptyNode(t, 8, 1), emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	restart := func() {
		must(t, east.Kill())
		must(t, east.Start())
	}
	follower := runFollower(t, east.HTTP, dir, "1h")
	awaitPoint(t, dir)
	stopFollower(t, follower)
	restart()
	awaitWritable(t, east)

	follower, ofWest := followBoth(t, east, west, dir)
	restart()
	awaitCopied(t, east, west)
	stopFollower(t, follower)
	restart()
	awaitStandbyProblem(t, east, "closed to clients until")
	wantStandby(t, east, 0, "this cluster is open:", "open")
	must(t, setAll(east))
	wantStandby(t, east, 0, "already", "open")

	stopFollower(t, ofWest)
	wantStandby(t, east, 0, "is forgotten", "forget")
	follower = runFollower(t, east.HTTP, dir, "1h")
	repliesTo(t, east, "FLUSHALL")
	awaitListed(t, east, dir, 0, 0)
	stopFollower(t, follower)
	restart()
	awaitWritable(t, east)
}

func TestFollowersTakeOverAtBothSites(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	east, west := emptyNode(t, 8, 1), emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	ofEast, ofWest := followBoth(t, east, west, dir)
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		working := []*harness.Process{ofEast, ofWest}
		ofEast = runFollower(t, east.HTTP, dir, "1h")
		ofWest = runFollower(t, west.HTTP, dir, "1h")
		awaitCopied(t, east, west)
		start := time.Now()
		for _, p := range working {
			must(t, p.Signal(signal))
		}
		awaitCopied(t, east, west)
		t.Logf("after %v, the standby went on in %v", signal, time.Since(start))
		for _, p := range working {
			_ = p.Signal(syscall.SIGCONT) // It may have ended.
		}
	}
	awaitCopied(t, east, west)
	wantStandby(t, east, 0, "is a standby at", "demote")
	wantStandby(t, west, 0, "with all writes", "promote", dir)
	awaitCopied(t, west, east)
	wantStandby(t, east, 0, "equals the point", "check", dir)
	wantBackup(t, west, 0, "verified", "verify", dir)
}

func TestPromotionAtAFullFolder(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	mount := t.TempDir()
	err := syscall.Mount("points", mount, "tmpfs", 0, "size=2m")
	if errors.Is(err, syscall.EPERM) {
		t.Fatal("run this test as root, since it mounts a small disk")
	}
	must(t, err)
	t.Cleanup(func() { must(t, syscall.Unmount(mount, syscall.MNT_DETACH)) })
	east, west := emptyNode(t, 8, 1), emptyNode(t, 8, 1)
	dir := filepath.Join(mount, "points")
	follower, _ := followBoth(t, east, west, dir)
	must(t, harness.Await(2*time.Minute, func(context.Context) error {
		var disk syscall.Statfs_t
		must(t, syscall.Statfs(mount, &disk))
		if free := int(disk.Bavail) * int(disk.Bsize); free > 8192 {
			value := make([]byte, free/2)
			rand.Read(value)
			do(t, east, "SET", "filler", string(value))
			return fmt.Errorf("%d bytes are free", free)
		}
		return nil
	}))
	must(t, east.Kill())
	_, err = follower.End(syscall.SIGKILL)
	must(t, err)
	_ = os.WriteFile(filepath.Join(mount, "rest"), make([]byte, 2<<20), 0o600) // as much as fits
	wantStandby(t, west, 0, "are lost", "promote", dir, "--force")
	must(t, setAll(west))
}

// If this fails, the upgrade of one site breaks the other, or cannot be rolled back.
func TestStandbySharesADestinationWithTheLastRelease(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	east, west := clusterOf(t, lastRelease(t), 1).Nodes[0], emptyNode(t, 16, 1)
	dir := filepath.Join(t.TempDir(), "points")
	wantStandby(t, west, 0, "is a standby", "demote")
	runFollowerOf(t, lastRelease(t), east.HTTP, dir)
	runFollower(t, west.HTTP, dir, "1h")
	for _, sites := range [][2]*harness.Node{{east, west}, {west, east}} {
		awaitCopied(t, sites[0], sites[1])
		wantStandby(t, sites[0], 0, "is a standby at", "demote")
		wantStandby(t, sites[1], 0, "with all writes", "promote", dir)
	}
	awaitCopied(t, east, west)
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, entry := range entries {
		if !slices.Contains([]string{"data", "points", "follower.lock", "manifest.json", "manifest.json.tmp"}, entry.Name()) {
			t.Errorf("%s is new", entry.Name())
		}
	}
}
