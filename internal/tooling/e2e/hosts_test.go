//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// awaitServers waits until every Raft group has a leader and just these servers,
// non-voters in parentheses. None may show fewer than floor voters meanwhile.
func awaitServers(t *testing.T, n *harness.Node, floor int, want string) {
	t.Helper()
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		s, err := n.Status(ctx)
		for _, g := range append(s.Groups, api.Group{Leader: s.Ctrler.Leader, Servers: s.Ctrler.Servers}) {
			var names []string
			for _, r := range g.Servers {
				if !r.Voter {
					r.Node = "(" + r.Node + ")"
				}
				names = append(names, r.Node)
			}
			if _, voters := api.CountVoters(g.Servers); g.Leader != "" && voters < floor {
				t.Fatalf("group %d has fallen to %v", g.GID, names)
			}
			if err == nil && (g.Leader == "" || strings.Join(names, " ") != want) {
				err = fmt.Errorf("group %d has %v, led by %q, want %s; %q", g.GID, names, g.Leader, want, s.Problems)
			}
		}
		return err
	}))
}

// hostCluster starts the first of some hosts with equal roles, as many as are to vote.
func hostCluster(t *testing.T, voters int, replaceAfter string, names ...string) *harness.Cluster {
	t.Helper()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: voters, GroupReplicas: voters, ReplaceAfter: replaceAfter})
	for i, name := range names {
		_, err := c.Add(harness.Spec{Name: name, Ctrler: true, Groups: []int{1, 2}})
		must(t, err)
		if i+1 == voters {
			must(t, c.Start())
			must(t, c.AwaitServing(6*formBound))
		}
	}
	do(t, c.Nodes[0], "SET", victim, intact)
	return c
}

func restartHosts(t *testing.T, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		_, err := n.Stop()
		must(t, err)
		must(t, n.Start())
	}
}

func wantForgotten(t *testing.T, n *harness.Node, name string) {
	t.Helper()
	if out := cli(t, n, 0, "status", "-o", "json"); strings.Contains(out, `"`+name+`"`) {
		t.Errorf("status still names %s: %s", name, out)
	}
}

func wantNotRemoved(t *testing.T, n *harness.Node, name, why string) {
	t.Helper()
	if _, errs, status := n.CLI(time.Minute, "node", "remove", name); status != 1 || !strings.Contains(errs, why) {
		t.Fatalf("node remove %s exits with %d and %q, want 1 and %q", name, status, errs, why)
	}
}

func TestHostsGrowAndShrink(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := hostCluster(t, 1, "", "a", "b", "c")
	a, added := c.Nodes[0], c.Nodes[1:]
	c.CtrlerReplicas, c.GroupReplicas = 3, 3
	must(t, c.Start(added...))
	named(t, a, `the ctrler keeps its voter count of 1 .*ctrler_replicas \(1 on a; 3 on b, c\)`)
	awaitServers(t, a, 1, "a (b) (c)")
	restartHosts(t, a)
	awaitServers(t, a, 1, "a b c")
	awaitHealthy(t, a)
	wantMatch(t, runbook(t, a, "Change the number of voters"), "3 of 3")

	c.CtrlerReplicas, c.GroupReplicas = 1, 1
	restartHosts(t, c.Nodes[:2]...)
	named(t, a, `group 2 keeps its voter count of 3 .*group_replicas \(1 on a, b; 3 on c\)`)
	awaitServers(t, a, 3, "a b c")
	restartHosts(t, c.Node("c"))
	awaitServers(t, a, 1, "a (b) (c)")
	awaitHealthy(t, a)
}

// The last restart lowers the count, while the reports still show the voter that was killed.
func TestVoterDiesBeforeItsGroupShrinks(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := hostCluster(t, 5, "never", "a", "b", "c", "d", "e")
	e := c.Node("e")
	c.CtrlerReplicas = 4
	c.GroupReplicas = 4
	for _, name := range []string{"b", "c", "d", "a"} { // a is last, so it leads nothing.
		restartHosts(t, c.Node(name))
		must(t, c.AwaitServing(6*formBound))
	}
	awaitServers(t, e, 5, "a b c d e")
	restartHosts(t, e)
	must(t, c.Node("a").Kill())
	awaitServers(t, e, 4, "(a) b c d e")
}

func TestHostsReplaceAfter(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := hostCluster(t, 3, "1s", "a", "b", "c", "d")
	a := c.Node("a")
	must(t, c.Node("c").Kill())
	must(t, c.Node("d").Start())
	awaitServers(t, a, 3, "a b (c) d")
	named(t, a, "`shardkv node remove c`")
	must(t, c.Node("b").Kill()) // The next failure stops nothing, and c is a spare when it returns.
	must(t, c.Node("c").Start())
	awaitServers(t, a, 3, "a (b) c d")
	cli(t, a, 0, "node", "remove", "b")
	awaitHealthy(t, a)
}

func TestHostsAllReplaced(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := hostCluster(t, 3, "never", "a", "b", "c", "d", "e", "f")
	d := c.Node("d")
	wantNotRemoved(t, c.Node("b"), "a", "is alive")
	wantNotRemoved(t, c.Node("b"), "z", "there is no node")
	l := startLoad(c, 3, "k")
	for i, servers := range []string{"a b c (d)", "b c d (e)", "c d e (f)"} {
		old := c.Nodes[i]
		must(t, old.Kill())
		must(t, c.Nodes[i+3].Start())
		awaitServers(t, d, 3, servers)
		runbook(t, d, "Remove a dead host", "host-c", old.Name)
		wantForgotten(t, d, old.Name)
	}
	awaitServers(t, d, 3, "d e f")
	l.finish(t)
	restartHosts(t, c.Nodes[3:]...)
	awaitHealthy(t, d)
	l.verify(t)

	a := c.Node("a")
	must(t, a.Start())
	refused(t, a, "was removed", "empty data directory")
	wantForgotten(t, d, "a")
	must(t, a.Wipe())
	must(t, a.Start())
	awaitServers(t, d, 3, "(a) d e f")
}

func TestHostsEmptyNodeLeaves(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := hostCluster(t, 3, "", "a", "b", "c")
	a, n := c.Node("a"), c.Node("c")
	must(t, n.Kill())
	must(t, n.Wipe())
	n.Ctrler, n.Groups = false, nil
	must(t, n.Start())
	named(t, n, "c runs without that role.*`shardkv node leave`")
	cli(t, n, 0, "node", "leave")
	awaitServers(t, a, 2, "a b")
}

func TestHostsOfLeftGroupAreForgotten(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "b", Groups: []int{2}})
	a, b := c.Node("a"), c.Node("b")
	must(t, c.Start())
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		if s, _ := a.Status(ctx); len(s.Groups) < 2 || !s.Groups[0].InConfig || !s.Groups[1].InConfig {
			return fmt.Errorf("groups: %+v", s.Groups)
		}
		return a.Serving(ctx)
	}))
	do(t, a, "SET", victim, intact)
	runPage(t, a, "roles.md", "Remove a group", "4", "2")
	must(t, b.Kill())
	cli(t, a, 0, "node", "remove", "b")
	wantForgotten(t, a, "b")
	restartHosts(t, a)
	awaitServers(t, a, 1, "a")
	cli(t, a, 0, "node", "remove", "b") // It may be repeated.
	awaitHealthy(t, a)
}
