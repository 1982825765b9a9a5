//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
	"shardkv/membership"
	"shardkv/node/api"
)

// oldMember joins the gossip of a cluster as a gateway whose release ends below the floor.
func oldMember(t *testing.T, c *harness.Cluster, id string) *membership.List {
	addrs, err := harness.FreeAddrs("127.0.0.1", 1)
	must(t, err)
	self := membership.Member{Name: "old", Node: strings.Repeat("0", 32), Cluster: id, Shards: c.Shards, Placement: "balanced", CtrlerReplicas: 3, Supports: version.Floor - 1}
	self.Client, self.Peer, self.HTTP = addrs[0], addrs[0], addrs[0] // Only gossip listens there.
	list, err := membership.Open(t.Context(), membership.Config{Self: self, ClusterName: c.Name, Bind: addrs[0], Join: []string{c.Nodes[0].Gossip}})
	must(t, err)
	t.Cleanup(func() { list.Close() })
	return list
}

// The last release runs below the floor until it is finalized. The first new node then raises the whole
// cluster, but not while an older release runs. Afterwards the last release can still come back.
func TestUpgradeWithoutFinalize(t *testing.T) {
	t.Parallel()
	last := lastRelease(t)
	specs := harness.Three(1, 2)
	for i := range specs {
		specs[i].Bin = last
	}
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	a := c.Nodes[0]
	old := oldMember(t, c, "")
	for i, n := range c.Nodes { // Each must know the old member before it can form the cluster.
		must(t, n.Start())
		must(t, harness.Await(time.Minute, func(ctx context.Context) error {
			if s, err := n.Status(ctx); err != nil || len(s.Members) < i+2 {
				return fmt.Errorf("%s knows %d members (%v)", n.Name, len(s.Members), err)
			}
			return nil
		}))
	}
	must(t, c.AwaitServing(leaderBound))
	id := cliJSON[api.Status](t, a, "status").Cluster.ID
	must(t, old.Update(func(m *membership.Member) { m.Cluster = id }))
	wantVersion(t, version.Floor-1, c.Nodes...)
	repliesTo(t, a, "MSET a 1 b 2 c 3", "HSET h f v", "RPUSH l x y")
	unchanged := keepsReplies(t, a, []string{"MGET a b c", "HGETALL h", "LRANGE l 0 -1"})

	_, err := a.Stop()
	must(t, err)
	a.Bin = thisRelease
	wantRefusedStart(t, a, "runs on old, and nothing was changed")
	wantVersion(t, version.Floor-1, c.Nodes[1:]...)

	must(t, old.Leave(time.Second))
	must(t, old.Close())
	restartWith(t, a, thisRelease)
	wantVersion(t, version.Floor, c.Nodes...)
	for _, n := range c.Nodes {
		unchanged(n)
		wantPrinted(t, n, "[1]", "ONCE id 1 INCR orders")
	}
	restartWith(t, a, last)
	unchanged(a)
	replicasEqual(t, a)

	// An old node that returns now is shut out, and keeps no new one from starting.
	oldMember(t, c, id)
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		if s, err := a.Status(ctx); !strings.Contains(strings.Join(s.Problems, ";"), "old runs a release that is too old") {
			return fmt.Errorf("the problems are %q (%v)", s.Problems, err)
		}
		return nil
	}))
	late, err := c.Add(harness.Spec{Name: "late"})
	must(t, err)
	must(t, late.Start())
	must(t, c.AwaitServing(leaderBound))
	unchanged(late)
}
