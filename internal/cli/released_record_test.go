package cli

import (
	"context"
	"errors"
	"flag"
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

var (
	recordWith = flag.String("record-with", "", "a release's binary with the tag failpoint, whose files TestRecordRelease keeps")
	recordIn   = flag.String("record-in", "", "the folder for those files")
)

const (
	// The recording nodes live two years ago, so that the files open as they will in later years.
	twoYearsAgo = "SHARDKV_CLOCK_OFFSET=-17520h"
	// farFuture is the year 2200, in ms.
	farFuture = "7258118400000"
)

// TestRecordRelease has a release write a folder like testdata/0.8.0.
func TestRecordRelease(t *testing.T) {
	if *recordWith == "" {
		t.Skip("needs -record-with and -record-in")
	}
	must(t, os.MkdirAll(*recordIn, 0o755))
	t.Run("node", recordNode)
	t.Run("switchover", recordSwitchover)
	t.Run("killed", recordKilled)
}

// recordNode keeps the directory of a node whose tables have a history, and its restore points.
func recordNode(t *testing.T) {
	must(t, os.Mkdir(filepath.Join(*recordIn, "points"), 0o755))
	env := []string{twoYearsAgo}
	c := newCluster(t,
		harness.Spec{Name: keptNode.Name, Ctrler: true, Bin: *recordWith, Env: env},
		harness.Spec{Name: "first", Groups: []int{1}, Bin: *recordWith, Env: env})
	kept, first := c.Nodes[0], c.Nodes[1]
	must(t, c.Start())
	must(t, c.AwaitServing(nodeBound))
	restart := func(n *harness.Node) {
		stop(t, n)
		serve(t, c, n)
	}

	outgrowLog(t, kept, "filler")
	kept.Groups = []int{2}
	restart(kept)
	must(t, harness.Await(nodeBound, func(context.Context) error { return bothGroupsServe(t, kept) }))
	fillCaches(t, kept)
	writeEveryType(t, kept, clusterVersion(t, kept))
	writeLargeKeys(t, kept)

	// Each stop flushes a table, and group 2 compacts after at most 15.
	for i := range 17 {
		send(t, kept, "MSET"+numbered(16, " round:%d "+fmt.Sprint(i)))
		restart(kept)
	}

	// The snapshot of group 1 becomes a zstd table, and later flushes are Snappy tables.
	for _, n := range c.Nodes {
		n.Auto = true
		restart(n)
	}
	must(t, succeeds(kept, "node", "drain", first.Name, "--wait"))
	if n, err := kept.Metric(t.Context(), `shardkv_raft_snapshot_received_bytes_total{group="1"}`); n == 0 {
		t.Fatalf("no snapshot was installed: %v", err)
	}
	first.Kill() // It may have ended by itself.
	send(t, kept, "DEL"+numbered(16, " text:%d"), "MSET"+numbered(16, " round:%d last"), "HDEL hash f1 f2", "LPOP list 5", "ZREM zset m7")
	restart(kept)

	// These writes are only in the logs, since the node is killed.
	recordPoints(t, kept, [releasedPoints - 1][]string{
		{"MSET" + numbered(16, " new:%d v"), "DEL text:20 set", "HPERSIST timed FIELDS 1 f3", "XACK stream readers 2-0", "SELECT 7", "FLUSHDB",
			"SELECT 254", "FLUSHDB", "ACL DELUSER former", "ACL SETUSER late off ~* +get +select|5",
			"SELECT 2", "SETRANGE s 5000 new", "HDEL h 1", "LPOP l", "SADD m new", "ZADD z -1 new", "XGROUP CREATE x g 0",
			"PEXPIREAT single " + farFuture, "HPEXPIREAT apart 7000000000000 FIELDS 1 1", "ONCE logged 1 INCR once"},
		{"SET set again", "DEL new:3", "APPEND paged end", "RENAME list renamed", "PERSIST expiring", "SELECT 7", "SET after flush",
			"SELECT 16", "XDELEX x DELREF IDS 1 5", "HSETEX h XX FIELDS 1 c 3", "MOVE s 254", "SELECT 0", "DEL bull:mail:3",
			"SELECT 2", "PEXPIREAT s " + farFuture, "HSET h 2 new", "RPUSH l new", "SREM m new", "ZPOPMAX z", "XDEL x 3-1"},
	})
	must(t, succeeds(kept, "standby", "demote", "--discard")) // The shards keep their term.
	must(t, succeeds(kept, "standby", "promote", "--as-is"))
	recordSettings(t, kept, *recordIn)
	must(t, kept.Kill())
	pack(t, filepath.Join(*recordIn, nodeArchive), kept.Dir, func(name string) bool {
		return name != "peers.json" // A test must not dial the former peers, whose ports another test may have.
	})
}

// outgrowLog writes more to a key's group than its log keeps, so that a new replica needs a snapshot.
func outgrowLog(t *testing.T, n *harness.Node, key string) {
	for range 200 {
		send(t, n, "SET "+key+" "+strings.Repeat("x", 900_000))
	}
	send(t, n, "DEL "+key)
}

func recordSettings(t *testing.T, n *harness.Node, dir string) {
	v := clusterVersion(t, n)
	if v >= version.V5 {
		must(t, os.WriteFile(filepath.Join(dir, usersFile), []byte(storedUsers(t, n)), 0o644))
	}
	if v >= version.V6 {
		must(t, os.WriteFile(filepath.Join(dir, cachesFile), []byte(storedCaches(t, n)), 0o644))
	}
}

// bothGroupsServe returns nil once each group serves half of the shards.
func bothGroupsServe(t *testing.T, n *harness.Node) error {
	status, err := n.Status(t.Context())
	if err != nil {
		return err
	}
	serving := 0
	for _, g := range status.Groups {
		if g.States.Serving == keptCluster.Shards/2 {
			serving++
		}
	}
	if serving < 2 {
		return fmt.Errorf("the groups are %+v", status.Groups)
	}
	return succeeds(n, "status", "--check")
}

// writeLargeKeys fills database 2 with a key of each type that is large enough for patches.
func writeLargeKeys(t *testing.T, n *harness.Node) {
	long := strings.Repeat("x", 7000)
	send(t, n, "SELECT 2", "HSET h"+numbered(20, " %d "+long), "RPUSH l"+numbered(20, " %d"+long),
		"SADD m"+numbered(20, " %d"+long), "ZADD z"+numbered(20, " %d %[1]d"+long))
	apart := strings.Repeat(long, 4) // from its expiry
	send(t, n, "SELECT 2", "SET single "+apart, "HSETEX apart PXAT "+farFuture+" FIELDS 6"+numbered(6, " %d "+apart))
	for i := range 20 {
		send(t, n, "SELECT 2", "APPEND s "+long, fmt.Sprintf("XADD x %d-1 f %s", i, long))
	}
}

// recordPoints saves a full point, and an increment after each list of writes.
func recordPoints(t *testing.T, n *harness.Node, changes [releasedPoints - 1][]string) {
	dir := filepath.Join(*recordIn, "points")
	stopFollower := startFollower(t, n, dir, "10s", "9999d")
	for point := 1; point <= releasedPoints; point++ {
		must(t, harness.Await(nodeBound, func(context.Context) error {
			if saved, _ := filepath.Glob(filepath.Join(dir, "points", "*.json")); len(saved) != point {
				return fmt.Errorf("%d points, want %d", len(saved), point)
			}
			return nil
		}))
		recordContents(t, n, *recordIn, point)
		if point < releasedPoints {
			send(t, n, changes[point-1]...)
		}
	}
	stopFollower()
}

func recordContents(t *testing.T, n *harness.Node, dir string, point int) {
	lasting := slices.DeleteFunc(contents(t, n), func(line string) bool { return strings.Contains(line, brief) })
	must(t, os.WriteFile(filepath.Join(dir, contentsFile(point)), []byte(strings.Join(lasting, "")), 0o644))
}

func startFollower(t *testing.T, n *harness.Node, dir, every, keep string) (stop func()) {
	follow := exec.CommandContext(t.Context(), n.Bin, "backup", "follow", dir, "--addr", n.HTTP, "--every", every, "--keep", keep)
	follow.Stderr = t.Output()
	must(t, follow.Start())
	return func() {
		must(t, follow.Process.Signal(os.Interrupt))
		must(t, follow.Wait())
	}
}

// recordSwitchover saves a full copy and a final point at one cluster, and goes on at its standby.
func recordSwitchover(t *testing.T) {
	folder := filepath.Join(*recordIn, switchoverFolder)
	must(t, os.Mkdir(folder, 0o755))
	dir := filepath.Join(folder, "points")
	site := func() *harness.Node {
		spec := keptNode
		spec.Bin = *recordWith
		c := newCluster(t, spec)
		serve(t, c, c.Nodes[0])
		return c.Nodes[0]
	}
	awaitPoints := func(what string, done func([]archive.Point) bool) {
		must(t, harness.Await(nodeBound, func(context.Context) error {
			if saved, _ := filepath.Glob(filepath.Join(dir, "points", "*.json")); len(saved) == 0 || !done(listPoints(t, dir)) {
				return errors.New("no " + what)
			}
			return nil
		}))
	}
	east := site()
	west := site()
	send(t, east, "MSET a east b east")
	writeLargeKeys(t, east)
	stopEast := startFollower(t, east, dir, "5s", "18s") // A copy is due after half of that.
	awaitPoints("increment after a copy", func(points []archive.Point) bool {
		return slices.ContainsFunc(points[min(1, len(points)-1):len(points)-1], func(p archive.Point) bool { return p.Full })
	})
	stopEast()
	stopEast = startFollower(t, east, dir, "5s", "9999d")
	recordContents(t, east, folder, 1)
	must(t, succeeds(west, "standby", "demote"))
	must(t, succeeds(east, "standby", "demote"))
	stopEast()
	must(t, succeeds(west, "standby", "promote", dir))

	send(t, west, "SET a west", "DEL b", "SELECT 2", "PEXPIREAT single "+farFuture, "HDEL apart 2", "RPUSH l west")
	changed := time.Now()
	recordContents(t, west, folder, 2)
	stopWest := startFollower(t, west, dir, "5s", "9999d")
	awaitPoints("point of the former standby", func(points []archive.Point) bool { return points[len(points)-1].Time.After(changed) })
	stopWest()
}
