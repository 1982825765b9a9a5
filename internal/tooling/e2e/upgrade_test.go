//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	workload "shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/chaos/txnload"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
)

// The upgrade from the last release, and its rollback. Afterwards a standby takes over from the points that both releases have saved.
func TestUpgradeRolling(t *testing.T) {
	t.Parallel()
	c := clusterOf(t, lastRelease(t), 1, 2, 3)
	east := c.Nodes[0]
	repliesTo(t, east, "ACL SETUSER app on >password ~app:* %R~shared:* &news +@all -@dangerous", "ACL SETUSER former", "ACL DELUSER former")
	sameUsers := keepsReplies(t, east, []string{"ACL LIST"})
	dir, sameKeys := rollWithPoints(t, c)
	for _, n := range c.Nodes {
		sameUsers(n)
	}

	west := emptyNode(t, 16, 1)
	wantStandby(t, west, 0, "is a standby", "demote")
	runFollowerOf(t, thisRelease, east.HTTP, dir)
	runFollowerOf(t, thisRelease, west.HTTP, dir)
	awaitStandbyPoint(t, west)
	for _, n := range c.Nodes {
		wantPrinted(t, n, "[1]", "ONCE id 1 INCR orders")
	}
	wantStandby(t, east, 0, "is a standby at", "demote")
	wantStandby(t, west, 0, "with all writes", "promote", dir)
	sameKeys(west)
	wantPrinted(t, west, "[2 2]", "ONCE id 2 INCR orders", "ONCE id 2 INCR orders")

	wantClosedToClients(t, c.Nodes[1])
	awaitStandbyPoint(t, east)
	wantStandby(t, east, 0, "equals the point", "check", dir)
}

// rollWithPoints is rollAndFinalize while a cache evicts and restore points are saved. Hashes, sets and the expiries of
// long values change after each round of restarts, and after finalize. It returns the points, and a check of the last one's keys.
func rollWithPoints(t *testing.T, c *harness.Cluster) (dir string, last func(*harness.Node)) {
	a := c.Nodes[0]
	reads := writeEveryFeature(t, a)
	cli(t, a, 0, "cache", "set", "30", "--size", "1MiB", "--volatile")
	repliesTo(t, a, "SELECT 30", "SET lasting v", "HSET session user 7")
	reads = append(reads, "SELECT 30", "GET lasting", "HGETALL session")
	unchanged := keepsReplies(t, a, reads)
	stopFilling := keepFillingCache(t, c, 30)
	model := newDictModel(t, a, 31)
	long := strings.Repeat("x", 30_000)
	repliesTo(t, a, "SELECT 32", "SET string "+long, "HSET hash field "+long)
	snapshot := func() func(*harness.Node) {
		dicts := model.check()
		values := keepsReplies(t, a, []string{"SELECT 32", "GET string", "PEXPIRETIME string", "HGETALL hash", "HPEXPIRETIME hash FIELDS 1 field"})
		return func(n *harness.Node) {
			dicts(n)
			values(n)
		}
	}
	check := snapshot()
	points := followUpgrade(t, a, unchanged)
	change := func() {
		check(a)
		awaitEviction(t, a)
		points.useReleaseOfNode()
		points.endPeriod()
		model.change(a)
		repliesTo(t, a, "SELECT 32", "EXPIRE string 9000", "HEXPIRE hash 9000 FIELDS 1 field")
		wantPrinted(t, a, "[OK "+long+" "+long+"]", "SELECT 32", "GET string", "HGET hash field")
		check = snapshot()
		points.beginPeriod(check)
	}
	change()
	rollAndFinalize(t, c, func(n *harness.Node) {
		unchanged(n)
		if n == a { // The others hold restored backups.
			change()
		}
	})
	for range testsize.Pick(1, 10) {
		change()
	}
	stopFilling()
	for _, n := range c.Nodes {
		check(n)
	}
	replicasEqual(t, a)
	if got := overfillCache(t, a, 30); !got.Volatile || got.Size != 1<<20 {
		t.Errorf("the cache is now %+v", got)
	}
	unchanged(a)

	// With room to spare the cache's keys stand still, so the last point shows whether all evictions were saved.
	cli(t, a, 0, "cache", "resize", "30", "--size", "1GiB")
	points.beginPeriod(check)
	restored := points.wantRestored()
	wantSameReplies(t, a, restored, "SELECT 30", "DBSIZE")
	return points.dirs[0], func(n *harness.Node) {
		unchanged(n)
		check(n)
	}
}

// rollAndFinalize upgrades a cluster of three groups, rolls back and upgrades again under
// transactions, scripts and queues, with a move in each round. Backups of both releases
// restore in the other.
func rollAndFinalize(t *testing.T, c *harness.Cluster, unchanged func(*harness.Node)) {
	old := c.Nodes[0].Bin
	a, kept := c.Nodes[0], keepsReplicas(t, c)
	from := versionAt(t, a)
	restoresIn := func(bin string) {
		dir, spec := filepath.Join(t.TempDir(), "backup"), harness.Three(1)[0]
		wantBackup(t, a, 0, "", "create", dir)
		spec.Bin = bin
		empty := startShape(t, 16, 1, 1, spec)
		wantBackup(t, empty.Nodes[0], 0, "", "restore", dir)
		unchanged(empty.Nodes[0])
		must(t, empty.Close())
	}
	restoresIn(thisRelease)
	l, err := txnload.Start("upgrade", 1, t.ArtifactDir(), func() []workload.Target { return clientTargets(c) }, "order")
	must(t, err)
	stop := sync.OnceFunc(l.Stop)
	defer stop()

	for round, bin := range []string{thisRelease, old, thisRelease} {
		before := l.Progress()
		cli(t, a, 0, "group", []string{"leave", "join"}[round%2], "3")
		for i, n := range c.Nodes {
			if i == 1 { // The other release must replay this one's log, too.
				must(t, n.Kill())
			}
			restartWith(t, n, bin)
			if round == 0 && i == 0 {
				finalizeRefused(t, a, "an old release runs on b, c")
				restoresIn(old)
			}
			if i == 1 { // Both releases apply the same entries, of every workload.
				must(t, harness.Await(time.Minute, func(context.Context) error {
					if idle := l.Idle(before); len(idle) > 0 {
						return fmt.Errorf("round %d: no progress of %v", round, idle)
					}
					return nil
				}))
				replicasEqual(t, n)
			}
		}
		unchanged(a)
	}
	wantVersion(t, from, c.Nodes...)
	cli(t, a, 0, "group", "join", "3")
	cli(t, a, 0, "upgrade", "finalize")
	wantVersion(t, version.Latest, c.Nodes...)
	awaitCheck(t, a)
	unchanged(a)
	stop()
	if _, faults := l.Judge(); len(faults) > 0 {
		t.Errorf("%q", faults)
	}
	replicasEqual(t, a)
	wantRefusedBy(t, c, old)
	unchanged(a)
	kept()
}

func TestUpgradeWithout(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(1)...)
	a, old := c.Nodes[0], c.Nodes[2]
	old.Bin = lastRelease(t)
	must(t, c.Start())
	awaitCheck(t, a)
	finalizeRefused(t, a, "an old release runs on c", "--without", "c")
	must(t, old.Kill())
	leader(t, c, 0)
	finalizeRefused(t, a, "no answer from c")
	finalizeRefused(t, a, `no member "d"`, "--without", "d")
	cli(t, a, 0, "upgrade", "finalize", "--without", "c")
	cli(t, a, 0, "upgrade", "finalize")
	must(t, dial(t, a).Set(t.Context(), "k", "v", 0).Err())

	kept := keepsReplicas(t, c)
	must(t, old.Start())
	named(t, a, "c runs a release that is too old")
	if got, err := dial(t, old).Get(t.Context(), "k").Result(); err == nil || !strings.HasPrefix(err.Error(), "CLUSTERDOWN") && !strings.HasPrefix(err.Error(), "TRYAGAIN") {
		t.Errorf("a read at the old node: %q, %v", got, err)
	}
	restartWith(t, old, thisRelease)
	wantVersion(t, version.Latest, c.Nodes...)
	replicasEqual(t, a)
	kept()
}

func TestUpgradeNewClusterIsAtLatest(t *testing.T) {
	t.Parallel()
	c := three(t, 1)
	late, err := c.Add(harness.Spec{Name: "late"})
	must(t, err)
	restartWith(t, late, thisRelease)
	wantVersion(t, version.Latest, c.Nodes...)
	must(t, dial(t, late).SetBit(t.Context(), "bits", 7, 1).Err())
}
