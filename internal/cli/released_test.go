package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/backup/archive"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
)

// lastRecorded is the cluster version of the newest release in testdata.
const lastRecorded = version.V8

// eachRelease runs a test on each folder of files that a release wrote, from a first one on. Never change those: see their README.
func eachRelease(t *testing.T, first version.Cluster, test func(t *testing.T, released string)) {
	t.Parallel()
	for v := first; v <= lastRecorded; v++ {
		release := fmt.Sprintf("0.%d.0", v)
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			test(t, filepath.Join("testdata", release))
		})
	}
}

const (
	releasedPoints = 3
	nodeArchive    = "node.tar.gz"
	nodeBound      = 2 * time.Minute
	// Keys with this prefix expired a day after the recording, so the contents leave them out.
	brief = "brief:"
)

// The node whose directory is kept, and its cluster.
var (
	keptNode    = harness.Spec{Name: "kept", Ctrler: true, Auto: true}
	keptCluster = harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1, MinGroups: 2, RebalanceAfter: "1s"}
)

// If this fails, a node that is upgraded loses data or does not start.
func TestReleasedDirectoryOpens(t *testing.T) { eachRelease(t, version.V4, openDirectory) }

func openDirectory(t *testing.T, released string) {
	c, n := currentNode(t)
	unpack(t, filepath.Join(released, nodeArchive), n.Dir)
	// The second start reads what this release has added to the old files.
	for range 2 {
		serve(t, c, n)
		awaitExpiry(t, n)
		wantContents(t, n, released, releasedPoints)
		wantUsers(t, n, released)
		wantCaches(t, n, released)
		must(t, succeeds(n, "verify"))
		stop(t, n)
	}
}

// If this fails, the restore points that a release has saved cannot be restored.
func TestReleasedPointsRestore(t *testing.T) { eachRelease(t, version.V4, restorePoints) }

func restorePoints(t *testing.T, released string) {
	c, n := currentNode(t)
	serve(t, c, n)
	dir := filepath.Join(released, "points")
	must(t, succeeds(n, "backup", "verify", dir))
	points := listPoints(t, dir)
	if len(points) != releasedPoints {
		t.Fatalf("%d points, want %d", len(points), releasedPoints)
	}
	for i, p := range points {
		if p.Full != (i == 0) {
			t.Errorf("point %d: full is %t", i+1, p.Full)
		}
		send(t, n, "FLUSHALL", "FUNCTION FLUSH")
		must(t, succeeds(n, "backup", "restore", dir, "--at", p.Time.Format(archive.TimeLayout)))
		wantContents(t, n, released, i+1)
	}
}

// If this fails, `backup follow` cannot go on in the destination that it had before an upgrade.
func TestReleasedPointsGoOn(t *testing.T) { eachRelease(t, version.V4, followOn) }

func followOn(t *testing.T, released string) {
	c, n := currentNode(t)
	unpack(t, filepath.Join(released, nodeArchive), n.Dir)
	serve(t, c, n)
	awaitExpiry(t, n)
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(filepath.Join(released, "points"))))
	send(t, n, "SET after upgrade", "SELECT 2", "RPUSH l upgraded")
	written := contents(t, n)
	stopFollower := startFollower(t, n, dir, "1s", "9999d")
	must(t, harness.Await(nodeBound, func(context.Context) error {
		if points := listPoints(t, dir); len(points) <= releasedPoints {
			return fmt.Errorf("the points are %v", points)
		}
		return nil
	}))
	stopFollower()
	must(t, succeeds(n, "backup", "verify", dir))
	send(t, n, "FLUSHALL", "FUNCTION FLUSH")
	must(t, succeeds(n, "backup", "restore", dir, "--at", "latest"))
	wantLines(t, "the new point", contents(t, n), written)
}

// If this fails, a backup from before there were restore points cannot be restored.
func TestReleasedBackupsRestore(t *testing.T) {
	t.Parallel()
	c, n := currentNode(t)
	serve(t, c, n)
	for _, release := range []string{"0.2.0", "0.3.0"} {
		released := filepath.Join("testdata", release, killedFolder)
		dir := filepath.Join(released, "backup")
		must(t, succeeds(n, "backup", "verify", dir))
		must(t, succeeds(n, "backup", "restore", dir))
		wantContents(t, n, released, backupContents)
		send(t, n, "FLUSHALL")
	}
}

// If this fails, the tests above leave out a backup format.
func TestReleasedBackupsHaveEveryFormat(t *testing.T) {
	for format, pattern := range map[int]string{
		1: "0.2.0/killed/backup/manifest.json",
		2: "0.3.0/killed/backup/manifest.json",
		3: "0.4.0/points/points/*.json",
		4: "0.5.0/points/points/*.json",
		5: "0.7.0/points/points/*.json",
		6: "0.8.0/switchover/points/points/*.json",
	} {
		manifests, err := filepath.Glob(filepath.Join("testdata", pattern))
		must(t, err)
		if !slices.ContainsFunc(manifests, func(file string) bool { return readJSON[struct{ Version int }](t, file).Version == format }) {
			t.Errorf("%s is not in format %d", pattern, format)
		}
	}
}

// Backups hold settings since release 0.7.0.
func TestReleasedSettingsRestore(t *testing.T) {
	t.Parallel()
	const released = "testdata/0.7.0"
	c, n := currentNode(t)
	serve(t, c, n)
	must(t, succeeds(n, "backup", "restore", filepath.Join(released, "points"), "--at", "latest", "--settings"))
	wantUsers(t, n, released)
	if caches := storedCaches(t, n); !strings.Contains(caches, "database 15, size 1048576, volatile true") {
		t.Errorf("the caches are\n%s", caches)
	}
}

// switchoverFolder has the points of two clusters, with a full copy. Only the last has the second contents.
const switchoverFolder = "switchover"

// If this fails, a restore or a standby cannot use a destination in backup format 6.
func TestReleasedSwitchoverGoesOn(t *testing.T) {
	t.Parallel()
	released := filepath.Join("testdata/0.8.0", switchoverFolder)
	dir := t.TempDir() // A promotion writes there.
	must(t, os.CopyFS(dir, os.DirFS(filepath.Join(released, "points"))))
	c, n := currentNode(t)
	serve(t, c, n)
	must(t, succeeds(n, "backup", "verify", dir))
	points := listPoints(t, dir)
	for _, p := range points[:len(points)-1] {
		must(t, succeeds(n, "backup", "restore", dir, "--at", p.Time.Format(archive.TimeLayout)))
		wantContents(t, n, released, 1)
		send(t, n, "FLUSHALL")
	}
	must(t, succeeds(n, "standby", "demote", "--discard"))
	must(t, succeeds(n, "standby", "promote", dir, "--force"))
	wantContents(t, n, released, 2)
}

// awaitExpiry waits for the keys that have expired since the recording. They show until the
// log time of their group has caught up.
func awaitExpiry(t *testing.T, n *harness.Node) {
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	must(t, harness.Await(nodeBound, func(context.Context) error {
		if keys := texts(ask(t, conn, "KEYS", brief+"*")); len(keys) > 0 {
			return fmt.Errorf("%q have not expired", keys)
		}
		return nil
	}))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newCluster(t *testing.T, specs ...harness.Spec) *harness.Cluster {
	return clusterWith(t, keptCluster, specs...)
}

func clusterWith(t *testing.T, settings harness.Settings, specs ...harness.Spec) *harness.Cluster {
	c, err := harness.New(t.TempDir(), settings, specs...)
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			c.Logs(t.Output(), 10)
		}
		c.Close()
	})
	return c
}

// currentBinary returns this test binary, which TestMain has put on the path.
func currentBinary(t *testing.T) string {
	bin, err := exec.LookPath("shardkv")
	must(t, err)
	return bin
}

// currentNode prepares a node that runs the present code.
func currentNode(t *testing.T) (*harness.Cluster, *harness.Node) {
	spec := keptNode
	spec.Bin = currentBinary(t)
	c := newCluster(t, spec)
	return c, c.Nodes[0]
}

func serve(t *testing.T, c *harness.Cluster, n *harness.Node) {
	t.Helper()
	must(t, n.Start())
	if err := c.AwaitServing(nodeBound); err != nil {
		t.Fatalf("%v\n%s", err, n.LogTail(20))
	}
}

func stop(t *testing.T, n *harness.Node) {
	t.Helper()
	if status, err := n.Stop(); err != nil || status != 0 {
		t.Fatalf("%s ended with status %d: %v\n%s", n.Name, status, err, n.LogTail(20))
	}
}

func succeeds(n *harness.Node, args ...string) error {
	if out, errs, status := n.CLI(nodeBound, args...); status != 0 {
		return fmt.Errorf("shardkv %s: exit status %d\n%s%s", strings.Join(args, " "), status, out, errs)
	}
	return nil
}

// send runs commands on a new connection, and returns their replies. Spaces separate their words.
func send(t *testing.T, n *harness.Node, commands ...string) (replies []any) {
	t.Helper()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	for _, line := range commands {
		replies = append(replies, ask(t, conn, strings.Split(line, " ")...))
	}
	return replies
}

func ask(t *testing.T, conn *harness.Client, args ...string) any {
	t.Helper()
	reply, _, err := conn.Retry(nodeBound, args...)
	if err != nil {
		t.Fatalf("%.60s: %v", strings.Join(args, " "), err)
	}
	return reply
}

func listPoints(t *testing.T, dir string) []archive.Point {
	storage, err := archive.Open(dir, false)
	must(t, err)
	points, err := archive.List(t.Context(), archive.Options{Storage: storage, Warn: func(line string) { t.Error(line) }})
	must(t, err)
	return points
}

func readJSON[T any](t *testing.T, file string) (value T) {
	data, err := os.ReadFile(file)
	must(t, err)
	must(t, json.Unmarshal(data, &value))
	return value
}

// clusterVersion returns that of a node's cluster. The first release shows none.
func clusterVersion(t *testing.T, n *harness.Node) version.Cluster {
	status, err := n.Status(t.Context())
	must(t, err)
	return max(version.V1, version.Cluster(status.Cluster.Version))
}
