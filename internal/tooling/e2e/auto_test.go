//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/chaos/history"
	workload "shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// restBound is how long the planner may take to work a change of hosts off.
const restBound = 3 * time.Minute

func awaitRest(t *testing.T, c *harness.Cluster) (s api.Status) {
	t.Helper()
	start := time.Now()
	must(t, harness.Await(restBound, func(ctx context.Context) (err error) {
		if s, err = c.AtRest(ctx); err != nil {
			<-time.After(200 * time.Millisecond)
		}
		return err
	}))
	t.Logf("at rest after %v with %d groups", time.Since(start).Round(time.Second), len(s.Groups))
	return s
}

func wantLegal(t *testing.T, l *workload.Load) {
	t.Helper()
	j := l.Judge(t.Context(), history.Options{Dir: t.ArtifactDir()})
	if ok, _, _ := l.Count(); ok == 0 || len(j.Faults) > 0 || j.Report.Verdict() != history.Legal {
		t.Errorf("%d operations; the history is %v; %q", ok, j.Report.Verdict(), j.Faults)
	}
}

// Three hosts with one file form a cluster, a fourth takes its share, and one of the
// first is drained. A restart does not need the ctrler.
func TestAutoGrowAndDrain(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	specs := harness.Automatic(4)
	for i := range specs {
		specs[i].Zone = ""
	}
	c := newCluster(t, harness.Settings{Shards: 32, CtrlerReplicas: 3, GroupReplicas: 3, MinGroups: 3, RebalanceAfter: "2s"}, specs...)
	a, b, d := c.Nodes[0], c.Nodes[1], c.Nodes[3]
	must(t, c.Start(c.Nodes[:3]...))
	awaitRest(t, c)
	stay := func() []workload.Target { return clientTargets(c)[1:3] }
	must(t, workload.Fill(stay(), 50))
	l := workload.Start(2, 1, stay)
	stop := sync.OnceFunc(l.Stop)
	defer stop()

	must(t, d.Start())
	for _, m := range awaitRest(t, c).Members {
		if len(m.Groups) != 3 {
			t.Errorf("%s holds the groups %v, want three", m.Node, m.Groups)
		}
	}
	if _, errs, status := b.CLI(restBound, "node", "drain", "a", "--wait", "--timeout", "2m"); status != 0 {
		t.Fatalf("node drain: exit status %d: %s", status, errs)
	}
	if status, err := a.ExitCode(); status != 0 || err != nil || len(a.ReplicaDirs()) > 0 {
		t.Errorf("the drained node: exit status %d, %v; it keeps %q", status, err, a.ReplicaDirs())
	}
	awaitRest(t, c)
	stop()
	wantLegal(t, l)
	ok, refused, unknown := l.Count()
	t.Logf("%d commands done, %d refused, %d unknown", ok, refused, unknown)
	if faults := workload.Filled(stay(), 50); len(faults) > 0 {
		t.Errorf("%q", faults)
	}
	replicasEqual(t, b)

	must(t, c.Close())
	must(t, d.Start())
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		if m, err := d.Metrics(ctx); int(m["shardkv_group_replica_up"]) != len(d.ReplicaDirs()) {
			return fmt.Errorf("alone, d has opened %v of %q: %v", m["shardkv_group_replica_up"], d.ReplicaDirs(), err)
		}
		return nil
	}))
}

// Three hosts get one group, whose leadership returns to the Sentinel master. Three more split it.
func TestAutoGrowsFromOneGroup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 24, CtrlerReplicas: 3, GroupReplicas: 3, RebalanceAfter: "2s"}, harness.Automatic(6)...)
	first := c.Nodes[:3]
	must(t, c.Start(first...))
	if groups := awaitRest(t, c).Groups; len(groups) != 1 {
		t.Fatalf("three hosts have %d groups", len(groups))
	}
	targets := func() []workload.Target { return clientTargets(c)[:3] }
	must(t, workload.Fill(targets(), 50))
	l := workload.Start(2, 1, targets)
	stop := sync.OnceFunc(l.Stop)
	defer stop()

	master := awaitMasterLeads(t, c, first)
	must(t, master.Pause())
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		for _, n := range first {
			if n == master {
				continue
			}
			if m, _ := n.Metrics(ctx); m[`shardkv_raft_leader{group="1001"}`] > 0 {
				return nil
			}
		}
		return errors.New("no other node leads")
	}))
	must(t, master.Resume())
	t.Logf("the master was %s and is %s", master.Name, awaitMasterLeads(t, c, first).Name)

	must(t, c.Start(c.Nodes[3:]...))
	groups := awaitRest(t, c).Groups
	if len(groups) != 6 {
		t.Errorf("six hosts have %d groups", len(groups))
	}
	t.Logf("the first group keeps %d of %d shards", groups[0].Shards, c.Shards)
	stop()
	wantLegal(t, l)
	if faults := workload.Filled(clientTargets(c), 50); len(faults) > 0 {
		t.Errorf("%q", faults)
	}
	replicasEqual(t, master)
}

// awaitMasterLeads waits until the nodes agree that the Sentinel master leads the first group.
func awaitMasterLeads(t *testing.T, c *harness.Cluster, nodes []*harness.Node) (master *harness.Node) {
	t.Helper()
	must(t, harness.Await(restBound, func(ctx context.Context) error {
		master = awaitMaster(t, c, nil, nodes...)
		for _, n := range nodes {
			s, err := n.Status(ctx)
			if err != nil || len(s.Groups) == 0 || s.Groups[0].Leader != master.Name {
				return fmt.Errorf("the master is %s, and %s sees %+v, %v", master.Name, n.Name, s.Groups, err)
			}
		}
		return nil
	}))
	return master
}

// However many hosts gossip.join names, those that start at once form one cluster.
func TestAutoFormsOnce(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, seeds := range []int{1, 3, 6} {
		t.Run(fmt.Sprint(seeds, " seeds"), func(t *testing.T) {
			specs := harness.Automatic(6)
			for i := range specs {
				specs[i].Ctrler = i < seeds
			}
			c := newCluster(t, harness.Settings{Shards: 8, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
			must(t, c.Start())
			must(t, c.AwaitServing(restBound))
			var ids []string
			for _, n := range c.Nodes {
				ids = append(ids, cliJSON[api.Status](t, n, "status").Cluster.ID)
			}
			if len(slices.Compact(ids)) != 1 {
				t.Errorf("the nodes are of the clusters %q", ids)
			}
		})
	}
}

// Two of three hosts are lost for good, and two new ones take their place.
func TestAutoRecoversFromOneHost(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3, MinGroups: 3, RebalanceAfter: "2s"}, harness.Automatic(5)...)
	a := c.Nodes[0]
	must(t, c.Start(c.Nodes[:3]...))
	groups := awaitRest(t, c).Groups
	swapAll(t, a, nil, "before")
	replicasEqual(t, a)
	killEach(t, c.Nodes[1:3]...)
	awaitOpen(t, a, "ctrler", "recover", "--from", "a")
	cli(t, a, 0, "ctrler", "recover", "--from", "a", acceptLoss)
	for _, g := range groups {
		cli(t, a, 0, "group", "recover", fmt.Sprint(g.GID), "--from", "a", acceptLoss)
	}
	swapAll(t, a, "before", "alone")
	cli(t, a, 0, "node", "remove", "b")
	cli(t, a, 0, "node", "remove", "c")
	must(t, c.Start(c.Nodes[3:]...))
	awaitRest(t, c)
	swapAll(t, c.Node("e"), "alone", "after")
	replicasEqual(t, a)
}

// A cluster of the last release is upgraded and converted host by host, before and after
// it is finalized. The nodes that are up fail no command, and no replica is rebuilt.
func TestAutoConvertsUpgradedCluster(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, unchanged := typedCluster(t, lastRelease(t), 1, 2, 3)
	a, kept := c.Nodes[0], keepsReplicas(t, c)
	round := 0
	underClients := func(down *harness.Node, step func()) {
		t.Helper()
		round++
		up := slices.DeleteFunc(clientTargets(c), func(at workload.Target) bool { return down != nil && at.Name == down.Name })
		l := workload.StartNamed(fmt.Sprint("round", round), 2, uint64(round), func() []workload.Target { return up })
		func() {
			defer l.Stop()
			step()
		}()
		if _, refused, unknown := l.Count(); refused+unknown > 0 {
			t.Errorf("round %d: %d commands were refused and %d had no answer", round, refused, unknown)
		}
		wantLegal(t, l)
	}
	restart := func(n *harness.Node, auto bool) {
		t.Helper()
		n.Auto = auto
		underClients(n, func() { restartWith(t, n, thisRelease) })
	}
	for _, n := range c.Nodes {
		restart(n, n == a)
	}
	underClients(nil, func() { cli(t, a, 0, "upgrade", "finalize") })
	for _, n := range c.Nodes[1:] {
		restart(n, true)
	}
	awaitRest(t, c)
	kept()
	if long() {
		underClients(nil, func() {
			d, err := c.Add(harness.Spec{Name: "d", Auto: true})
			must(t, err)
			must(t, d.Start())
			awaitRest(t, c)
		})
	}
	unchanged(a)
	replicasEqual(t, a)
}
