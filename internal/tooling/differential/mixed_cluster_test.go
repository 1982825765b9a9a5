//go:build redis

package differential

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

const (
	mixedShards   = 32
	mixedTimeout  = 2 * time.Minute
	mixedSettings = "[client]\ntimeout = \"9s\"\n[groups]\ncompare_interval = \"1s\"\n"

	// thisTree is the harness.Spec.Bin of the program under test.
	thisTree = ""
)

// mixedCluster has one group on three nodes, which may run different releases.
type mixedCluster struct{ *harness.Cluster }

// startMixedCluster forms a cluster of the last release.
func startMixedCluster(t *testing.T) mixedCluster {
	released, err := harness.Released(harness.LastRelease)
	check(t, err)
	specs := harness.Three(1)
	for i := range specs {
		specs[i].Bin = released
		specs[i].Extra = mixedSettings
	}
	cluster, err := harness.New(t.ArtifactDir(), harness.Settings{Shards: mixedShards, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	check(t, err)
	c := mixedCluster{cluster}
	t.Cleanup(func() {
		if t.Failed() {
			c.Logs(t.Output(), 5)
		}
		check(t, c.Close())
	})
	check(t, c.Start())
	c.awaitLeader(t)
	return c
}

// awaitLeader returns the group's leader, once every node sees all three voters.
func (c mixedCluster) awaitLeader(t *testing.T) (leader *harness.Node) {
	check(t, harness.Await(mixedTimeout, func(ctx context.Context) error {
		for _, n := range c.Nodes {
			status, err := n.Status(ctx)
			if err != nil || len(status.Groups) == 0 {
				return fmt.Errorf("%s knows no group: %v", n.Name, err)
			}
			leader = c.Node(status.Groups[0].Leader)
			if live, _ := api.CountVoters(status.Groups[0].Servers); live < len(c.Nodes) || leader == nil {
				return fmt.Errorf("%s sees %+v", n.Name, status.Groups[0])
			}
		}
		return nil
	}))
	check(t, c.AwaitServing(mixedTimeout))
	return leader
}

func (c mixedCluster) restart(t *testing.T, n *harness.Node, program string) {
	_, err := n.Stop()
	check(t, err)
	n.Bin = program
	check(t, n.Start())
	c.awaitLeader(t)
}

// upgradeOne gives one more node this tree's program. The program that most nodes then run leads the group.
func (c mixedCluster) upgradeOne(t *testing.T) {
	next := slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n.Bin != thisTree })
	c.restart(t, c.Nodes[next], thisTree)
	if leader := c.awaitLeader(t); leader.Bin != c.Nodes[1].Bin {
		c.restart(t, leader, leader.Bin)
	}
	t.Logf("%s is upgraded, and %s leads", c.Nodes[next].Name, c.awaitLeader(t).Name)
}

// differingShards has a node verify the cluster. Every replica must take part.
func (c mixedCluster) differingShards(t *testing.T, asked *harness.Node) (shards []int) {
	var v api.Verification
	check(t, asked.Get(t.Context(), "/v1/verify?timeout=1m", &v))
	for _, s := range v.Shards {
		if !s.OK || len(s.Replicas) != len(c.Nodes) {
			shards = append(shards, s.Shard)
		}
	}
	if len(v.Unanswered) > 0 || len(v.Shards) != mixedShards || v.Torn.Count > 0 {
		t.Fatalf("%s has compared %d shards; unanswered: %q; torn: %+v", asked.Name, len(v.Shards), v.Unanswered, v.Torn)
	}
	return shards
}

// checkEqual asks every node, and then waits for a whole comparison in the background.
func (c mixedCluster) checkEqual(t *testing.T) {
	for _, n := range c.Nodes {
		if shards := c.differingShards(t, n); len(shards) > 0 {
			t.Fatalf("%s finds that the replicas differ in the shards %v", n.Name, shards)
		}
	}
	const passes = "shardkv_compare_passes_total"
	want := c.sum(t, passes) + 2 // The first may have begun already.
	check(t, harness.Await(mixedTimeout, func(context.Context) error {
		if c.sum(t, "shardkv_compare_differences_total") > 0 {
			t.Fatal("the leader has found that the replicas differ")
		}
		if c.sum(t, passes) < want {
			return errors.New("the leader has not compared the replicas")
		}
		return nil
	}))
}

func (c mixedCluster) sum(t *testing.T, metric string) (sum float64) {
	for _, n := range c.Nodes {
		all, err := n.Metrics(t.Context())
		check(t, err)
		sum += all[metric]
	}
	return sum
}
