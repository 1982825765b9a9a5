package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/backup/archive"
	"shardkv/internal/kv"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
)

// eachRelease runs a test on each folder of files that a release wrote. Never change those: see their README.
func eachRelease(t *testing.T, test func(t *testing.T, released string)) {
	t.Parallel()
	for _, release := range []string{"0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			test(t, filepath.Join("testdata", release))
		})
	}
}

const (
	releasedPoints = 3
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
func TestReleasedDirectoryOpens(t *testing.T) { eachRelease(t, openDirectory) }

func openDirectory(t *testing.T, released string) {
	c, n := currentNode(t)
	unpack(t, filepath.Join(released, "node.tar.gz"), n.Dir)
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
func TestReleasedPointsRestore(t *testing.T) { eachRelease(t, restorePoints) }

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
	c, err := harness.New(t.TempDir(), keptCluster, specs...)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// currentNode prepares a node that runs this test binary, which TestMain has put on the path.
func currentNode(t *testing.T) (*harness.Cluster, *harness.Node) {
	bin, err := exec.LookPath("shardkv")
	must(t, err)
	spec := keptNode
	spec.Bin = bin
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

// send runs commands on a new connection. Spaces separate their words.
func send(t *testing.T, n *harness.Node, lines ...string) {
	t.Helper()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	for _, line := range lines {
		ask(t, conn, strings.Split(line, " ")...)
	}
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

func contentsFile(point int) string { return fmt.Sprintf("contents%d.txt", point) }

// wantContents compares all that a node holds with what the release held at a point.
func wantContents(t *testing.T, n *harness.Node, released string, point int) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(released, contentsFile(point)))
	must(t, err)
	want := slices.Collect(strings.Lines(string(text)))
	got := contents(t, n)
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("point %d lacks %s", point, line)
		}
	}
	for _, line := range got {
		if !slices.Contains(want, line) {
			t.Errorf("point %d should not have %s", point, line)
		}
	}
}

// usersFile has the stored users of a release that has any.
const usersFile = "users.txt"

func storedUsers(t *testing.T, n *harness.Node) string {
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	var list string
	for _, line := range texts(ask(t, conn, "ACL", "LIST")) {
		if !strings.HasPrefix(line, "user default ") {
			list += line + "\n"
		}
	}
	return list
}

func wantUsers(t *testing.T, n *harness.Node, released string) {
	t.Helper()
	want, _ := os.ReadFile(filepath.Join(released, usersFile))
	if got := storedUsers(t, n); got != string(want) {
		t.Errorf("the stored users are\n%swant\n%s", got, want)
	}
}

// cachesFile has the caches of a release that has any.
const cachesFile = "caches.txt"

func storedCaches(t *testing.T, n *harness.Node) (list string) {
	var caches []adminapi.Cache
	must(t, n.Get(t.Context(), adminapi.PathCaches, &caches))
	for _, c := range caches {
		list += fmt.Sprintf("database %d, size %d, volatile %t, used %d, evicted %d\n", c.DB, c.Size, c.Volatile, c.Used, c.Evicted)
	}
	return list
}

func wantCaches(t *testing.T, n *harness.Node, released string) {
	t.Helper()
	want, err := os.ReadFile(filepath.Join(released, cachesFile))
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	must(t, harness.Await(nodeBound, func(context.Context) error {
		if got := storedCaches(t, n); got != string(want) {
			return fmt.Errorf("the caches are\n%swant\n%s", got, want)
		}
		return nil
	}))
}

// contents returns a line for the functions and for each key, with its type, expiry and value.
func contents(t *testing.T, n *harness.Node) []string {
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	lines := []string{fmt.Sprintln("functions", abridged(ask(t, conn, "FUNCTION", "LIST", "WITHCODE")))}
	status, err := n.Status(t.Context())
	must(t, err)
	for db := range kv.DatabasesAt(version.Cluster(status.Cluster.Version)) {
		ask(t, conn, "SELECT", fmt.Sprint(db))
		keys := texts(ask(t, conn, "KEYS", "*"))
		slices.Sort(keys)
		for _, key := range keys {
			kind := ask(t, conn, "TYPE", key)
			expiry := ask(t, conn, "PEXPIRETIME", key)
			lines = append(lines, fmt.Sprintf("%d %q %s %d %s\n", db, key, kind, expiry, abridged(readValue(t, conn, kind, key))))
		}
	}
	return lines
}

func readValue(t *testing.T, conn *harness.Client, kind any, key string) any {
	switch kind {
	case "hash":
		fields := texts(ask(t, conn, "HKEYS", key))
		expiries := append([]string{"HPEXPIRETIME", key, "FIELDS", fmt.Sprint(len(fields))}, fields...)
		return []any{ask(t, conn, "HGETALL", key), ask(t, conn, expiries...)}
	case "list":
		return ask(t, conn, "LRANGE", key, "0", "-1")
	case "set":
		return ask(t, conn, "SMEMBERS", key)
	case "zset":
		return ask(t, conn, "ZRANGE", key, "0", "-1", "WITHSCORES")
	case "stream":
		return ask(t, conn, "XINFO", "STREAM", key, "FULL", "COUNT", "0")
	}
	return ask(t, conn, "GET", key)
}

func texts(reply any) (list []string) {
	for _, item := range reply.([]any) {
		list = append(list, item.(string))
	}
	return list
}

// abridged returns the beginning of a reply, and a sum of all of it.
func abridged(reply any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", reply))
	return fmt.Sprintf("%.24q %x", fmt.Sprint(reply), sum[:8])
}

func unpack(t *testing.T, file, dir string) {
	f, err := os.Open(file)
	must(t, err)
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	must(t, err)
	for files := tar.NewReader(unzipped); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		must(t, err)
		data, err := io.ReadAll(files)
		must(t, err)
		path := filepath.Join(dir, header.Name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		// Preallocated files end in many zeros, which a hole spares the disk.
		must(t, os.WriteFile(path, bytes.TrimRight(data, "\x00"), 0o600))
		must(t, os.Truncate(path, header.Size))
	}
}
