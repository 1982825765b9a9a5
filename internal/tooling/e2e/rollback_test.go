//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// diskSnapshot stops a node, copies its data directory and starts it. restore puts the copy back.
func diskSnapshot(t *testing.T, n *harness.Node) (restore func()) {
	t.Helper()
	stopEach(t, n)
	copied := t.TempDir()
	must(t, os.CopyFS(copied, os.DirFS(n.Dir)))
	must(t, n.Start())
	awaitCheck(t, n)
	return func() {
		must(t, os.RemoveAll(n.Dir))
		must(t, os.CopyFS(n.Dir, os.DirFS(copied)))
	}
}

func stopEach(t *testing.T, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		_, err := n.Stop()
		must(t, err)
	}
}

// setNumbered sets the keys prefix0 and so on to their prefix.
func setNumbered(t *testing.T, n *harness.Node, prefix string, count int) {
	t.Helper()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	for i := range count {
		_, _, err := conn.Retry(leaderBound, "SET", fmt.Sprint(prefix, i), prefix)
		must(t, err)
	}
}

// countNumbered returns how many of those keys a client finds after its first commands.
func countNumbered(t *testing.T, n *harness.Node, prefix string, count int, first ...string) (found int) {
	t.Helper()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	for i := range count {
		for _, command := range first {
			_, _, err := conn.Retry(leaderBound, command)
			must(t, err)
		}
		got, _, err := conn.Retry(leaderBound, "GET", fmt.Sprint(prefix, i))
		must(t, err)
		if got == prefix {
			found++
		}
	}
	return found
}

// awaitKept waits until status names so many kept copies of a node, and returns their folders.
func awaitKept(t *testing.T, n *harness.Node, why string, count int) (folders []string) {
	t.Helper()
	line := regexp.MustCompile(" on " + n.Name + " " + why + ".*backup salvage (.*) DEST")
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		s, err := n.Status(ctx)
		folders = nil
		for _, match := range line.FindAllStringSubmatch(strings.Join(s.Warnings, "\n"), -1) {
			folders = append(folders, match[1])
		}
		if err == nil && len(folders) != count {
			err = fmt.Errorf("problems %q, warnings %q", s.Problems, s.Warnings)
		}
		return err
	}))
	return folders
}

// Two of three hosts return from disk snapshots, and then the third with its newer disk.
func TestHostsReturnFromSnapshots(t *testing.T) {
	skipIfShort(t)
	for name, end := range map[string]func(*testing.T, ...*harness.Node){"stopped": stopEach, "killed": killEach} {
		t.Run(name, func(t *testing.T) {
			c := three(t, 1, 2)
			a, b, newer := c.Nodes[0], c.Nodes[1], c.Nodes[2]
			setNumbered(t, a, "old", 100)
			restoreA, restoreB := diskSnapshot(t, a), diskSnapshot(t, b)
			for range 5 {
				repliesTo(t, a, "ACL SETUSER lost", "CONFIG SET notify-keyspace-events KEA", "ACL DELUSER lost", "CONFIG SET notify-keyspace-events Kx")
			}
			config := cli(t, a, 0, "config")
			group(t, a, "leave", "2")
			setNumbered(t, a, "lost", 100)
			replicasEqual(t, a)
			end(t, newer, a, b)
			restoreA()
			restoreB()

			must(t, c.Start(a, b))
			setNumbered(t, a, "early", 100)
			must(t, newer.Start())
			if got := countNumbered(t, newer, "early", 100, "READONLY"); got != 100 {
				t.Errorf("the third host shows %d of 100 writes from before its return", got)
			}
			setNumbered(t, newer, "late", 200)
			awaitKept(t, newer, "has diverged", 3)
			awaitCheck(t, a)
			replicasEqual(t, a)
			if got := cli(t, newer, 0, "config"); got != config {
				t.Errorf("the third host has the config\n%s\nwant\n%s", got, config)
			}
			group(t, newer, "leave", "1")
			repliesTo(t, a, "ACL SETUSER late", "CONFIG SET notify-keyspace-events El")
			stopEach(t, a)
			for _, n := range []*harness.Node{b, newer} {
				wantPrinted(t, n, "[[default late] [notify-keyspace-events lE]]", "ACL USERS", "CONFIG GET notify-keyspace-events")
				for prefix, want := range map[string]int{"old": 100, "lost": 0, "early": 100, "late": 200} {
					if got := countNumbered(t, n, prefix, max(want, 100), "READONLY"); got != want {
						t.Errorf("%s has %d of the %s keys, want %d", n.Name, got, prefix, want)
					}
				}
			}
		})
	}
}

// After a recovery a lost host returns, with writes that the survivor never had.
func TestReadKeptCopy(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1)
	a, b, gone := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	setNumbered(t, a, "old", 100)
	replicasEqual(t, a)
	killEach(t, a)
	setNumbered(t, b, "lost", 100)
	repliesTo(t, b, "ACL SETUSER lost", "RPUSH list x y")
	killEach(t, b, gone)
	must(t, a.Start())
	awaitOpen(t, a, "ctrler", "recover", "--from", "a")
	runPage(t, a, "recovery.md", "Recover from the loss of two of three hosts", "1001", "1", "host-a", "a")
	must(t, gone.Wipe())
	must(t, c.Start(b, gone))
	awaitKept(t, b, "is fenced", 2)
	awaitCheck(t, b)
	stopEach(t, b)
	must(t, b.Start())
	folders := awaitKept(t, b, "is fenced", 2)
	awaitCheck(t, b)
	refusedWith(t, b, "in use", "backup", "salvage", filepath.Join(b.Dir, "groups/1"), t.TempDir())
	refusedWith(t, b, "not named like a replica", "backup", "salvage", b.Dir, t.TempDir())

	scratch := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1}, harness.Spec{Name: "s", Ctrler: true, Groups: []int{1}})
	must(t, scratch.Start())
	s := scratch.Nodes[0]
	awaitCheck(t, s)
	const example, dest = "groups/1001.kept-20270109T093000Z-5f0c1a2e", "/backups/lost"
	keys := t.TempDir()
	t.Log(runPage(t, s, "recovery.md", "Read a kept copy", example, folders[1], dest, keys, "127.0.0.1:8382", s.HTTP))
	if got := countNumbered(t, s, "lost", 100) + countNumbered(t, s, "old", 100); got != 200 {
		t.Errorf("the copy has %d of 200 keys", got)
	}
	runPage(t, b, "recovery.md", "Bring back its keys", dest, keys)
	if got := countNumbered(t, a, "lost", 100); got != 100 {
		t.Errorf("%d of 100 keys are back", got)
	}
	wantPrinted(t, a, "[[x y]]", "LRANGE list 0 -1")

	settings := t.TempDir()
	cli(t, b, 0, "backup", "salvage", folders[0], settings)
	cli(t, s, 0, "backup", "restore", settings, "--settings-only")
	wantPrinted(t, s, "[[default lost]]", "ACL USERS")
	for _, folder := range folders {
		must(t, os.RemoveAll(folder))
	}
	awaitKept(t, b, "", 0)
}

// The group has replaced a replica that has diverged, so no leader calls it when its host returns.
func TestSurplusDivergedReplicaIsKept(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3, MinGroups: 1, MaxGroups: 1, ReplaceAfter: "10s"}, harness.Automatic(4)...)
	a, b, newer, spare := c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[3]
	must(t, c.Start(a, b, newer))
	awaitCheck(t, a)
	restoreA, restoreB := diskSnapshot(t, a), diskSnapshot(t, b)
	setNumbered(t, a, "lost", 100)
	replicasEqual(t, a)
	stopEach(t, newer, a, b)
	restoreA()
	restoreB()
	must(t, c.Start(a, b, spare))
	must(t, harness.Await(3*time.Minute, func(ctx context.Context) error { _, err := c.AtRest(ctx); return err }))
	must(t, newer.Start())
	awaitKept(t, newer, "has diverged", 2)
}

// forgetConfig stops the ctrler's hosts a, b and c, and puts a and b back to before group 2 left. Node g has the groups.
func forgetConfig(t *testing.T) *harness.Cluster {
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 1, JoinAll: true},
		append(harness.Three(), harness.Spec{Name: "g", Groups: []int{1, 2}})...)
	must(t, c.Start())
	a, b, newer, g := c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[3]
	awaitCheck(t, a)
	restoreA, restoreB := diskSnapshot(t, a), diskSnapshot(t, b)
	group(t, a, "leave", "2")
	setNumbered(t, g, "key", 100)
	stopEach(t, newer, a, b)
	restoreA()
	restoreB()
	return c
}

// The ctrler cannot see the groups, and gives the number of a forgotten config to another one.
func TestCtrlerReusesNumberOfConfig(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := forgetConfig(t)
	a, b, newer, g := c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[3]
	stopEach(t, g)
	must(t, c.Start(a, b))
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		s, err := a.Status(ctx)
		if err == nil && s.Ctrler.Leader == "" {
			err = errors.New("the ctrler has no leader")
		}
		return err
	}))
	cli(t, a, 0, "group", "leave", "1")
	must(t, c.Start(g, newer))
	named(t, a, "group 1 has another config .* disk snapshots")
	group(t, a, "join", "1")
	awaitCheck(t, a)
	if got := countNumbered(t, a, "key", 100); got != 100 {
		t.Errorf("%d of 100 keys are left", got)
	}
}

// Only the ctrler returns from snapshots, and has forgotten a config that the groups have applied.
func TestCtrlerReturnsFromSnapshots(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := forgetConfig(t)
	a, b, newer := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	must(t, c.Start(a, b))
	named(t, a, "and the ctrler only .* disk snapshots")
	refusedWith(t, a, "ctrler recover", "group", "leave", "1")
	if got := countNumbered(t, a, "key", 100); got != 100 {
		t.Errorf("%d of 100 keys are served", got)
	}
	stopEach(t, b)
	awaitOpen(t, a, "ctrler", "recover", "--from", "a")
	cli(t, a, 0, "ctrler", "recover", "--from", "a", acceptLoss)
	must(t, c.Start(b, newer))
	awaitCheck(t, a)
	group(t, a, "join", "2")
	if got := countNumbered(t, newer, "key", 100); got != 100 {
		t.Errorf("%d of 100 keys are left", got)
	}
}
