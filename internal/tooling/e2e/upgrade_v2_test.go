//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"reflect"
	"sync"
	"testing"
	"time"

	workload "shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/chaos/txnload"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
)

// secondCluster starts three nodes of release 0.2.0 that hold every type in every database.
// unchanged checks that a node still reads the same.
func secondCluster(t *testing.T, groups ...int) (c *harness.Cluster, unchanged func(*harness.Node)) {
	c = clusterOf(t, secondRelease(t), groups...)
	wantVersion(t, 2, c.Nodes...)
	reads := writeAllTypes(t, c.Nodes[0])
	reads = reads[:len(reads)-1] // DBSIZE would count the keys of clients
	return c, keepsReplies(t, c.Nodes[0], reads)
}

// clusterOf starts three nodes with one binary.
func clusterOf(t *testing.T, bin string, groups ...int) *harness.Cluster {
	specs := harness.Three(groups...)
	for i := range specs {
		specs[i].Bin = bin
	}
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, c.Start())
	awaitCheck(t, c.Nodes[0])
	return c
}

// keepsReplies returns a check that a node answers reads as source does now.
func keepsReplies(t *testing.T, source *harness.Node, reads []string) func(*harness.Node) {
	want := repliesTo(t, source, reads...)
	return func(n *harness.Node) {
		t.Helper()
		for i, got := range repliesTo(t, n, reads...) {
			if !reflect.DeepEqual(got, want[i]) {
				t.Fatalf("%s at %s: %.200s, want %.200s", reads[i], n.Name, fmt.Sprint(got), fmt.Sprint(want[i]))
			}
		}
	}
}

func TestUpgradeRollingFromVersion2(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, unchanged := secondCluster(t, 1, 2, 3)
	rollAndFinalize(t, c, version.V2, unchanged)
}

// rollAndFinalize upgrades a cluster of three groups, rolls back and upgrades again under
// transactions, scripts and queues, with a move in each round. Backups of both releases
// restore in the other. If the old release has the latest version, there is nothing to finalize.
func rollAndFinalize(t *testing.T, c *harness.Cluster, from version.Cluster, unchanged func(*harness.Node)) {
	old := c.Nodes[0].Bin
	a, kept := c.Nodes[0], keepsReplicas(t, c)
	finalizes := from < version.Latest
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
	l, err := txnload.Start("upgrade", from, 1, t.ArtifactDir(), func() []workload.Target { return clientTargets(c) })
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
				if finalizes {
					finalizeRefused(t, a, "an old release runs on b, c")
				}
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
	if finalizes {
		wantRefusedBy(t, c, old)
	}
	unchanged(a)
	kept()
}

// TestUpgradeFinishesOpenIntents kills the cluster in the middle of a transaction, and has
// the other release finish it.
func TestUpgradeFinishesOpenIntents(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	failing, err := harness.FailpointBinary()
	must(t, err)
	c, unchanged := secondCluster(t, 1, 2)
	hosts := c.Nodes[:3:3]
	for _, step := range []struct {
		point, next string
		want        int64 // how often the transaction takes effect
	}{{"txn.apply.before", thisRelease, 1}, {"txn.commit.before", secondRelease(t), 0}} {
		gateway, err := c.Add(harness.Spec{Name: step.point, Bin: failing, Env: []string{"SHARDKV_FAILPOINTS=" + step.point + "=kill"}})
		must(t, err)
		must(t, gateway.Start())
		must(t, c.AwaitServing(leaderBound))
		var pushes [][]string
		for i := range 20 {
			pushes = append(pushes, []string{"RPUSH", fmt.Sprint(i, step.point), "x"})
		}
		execUntilKilled(t, gateway, pushes)
		for _, n := range hosts {
			must(t, n.Kill())
		}
		for _, n := range hosts {
			n.Bin = step.next
			must(t, n.Start())
		}
		must(t, c.AwaitServing(leaderBound))
		conn := harness.Client{Addr: hosts[0].Client}
		defer conn.Close()
		for _, push := range pushes {
			if got, _, err := conn.Retry(leaderBound+lockTimeout, "LLEN", push[1]); got != step.want {
				t.Fatalf("LLEN %s: %v, %v; want %d", push[1], got, err, step.want)
			}
		}
		must(t, harness.Await(lockTimeout, func(ctx context.Context) error {
			if n, err := recoveredRecords(ctx, c); n == 0 {
				return fmt.Errorf("no record was open after the restart: %v", err)
			}
			return nil
		}))
		unchanged(hosts[0])
	}
	wantVersion(t, 2, hosts...)
	replicasEqual(t, hosts[0])
}
