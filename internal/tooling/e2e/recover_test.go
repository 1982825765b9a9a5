//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

const acceptLoss = "--accept-data-loss"

// refusedWith runs a command that must exit 1 with these words.
func refusedWith(t *testing.T, n *harness.Node, words string, args ...string) {
	t.Helper()
	if out, errs, status := n.CLI(cliBound, args...); status != 1 || !strings.Contains(errs, words) {
		t.Fatalf("shardkv %v: exit status %d, want 1 and %q\n%s%s", args, status, words, out, errs)
	}
}

// swapAll sets keys in all shards to a value, and checks the one before.
func swapAll(t *testing.T, n *harness.Node, old any, value string) {
	t.Helper()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	for i := range 64 {
		if got, _, err := conn.Retry(leaderBound, "GETSET", fmt.Sprint("key", i), value); err != nil || got != old {
			t.Fatalf("key%d through %s is %v (%v), want %v", i, n.Name, got, err, old)
		}
	}
}

func killEach(t *testing.T, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		must(t, n.Kill())
	}
}

// awaitOpen waits until a node has opened its replicas, with or without leaders.
func awaitOpen(t *testing.T, n *harness.Node, args ...string) {
	t.Helper()
	must(t, harness.Await(leaderBound, func(context.Context) error {
		if _, errs, _ := n.CLI(cliBound, args...); !strings.Contains(errs, acceptLoss) {
			return fmt.Errorf("%s", errs)
		}
		return nil
	}))
}

// Two of three hosts are lost with the ctrler and all groups. One returns wiped,
// and a new one replaces the other.
func TestRecoverFromOneOfThreeHosts(t *testing.T) {
	t.Parallel()
	c := three(t, 1, 2, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	swapAll(t, a, nil, "before")
	replicasEqual(t, a)
	refusedWith(t, b, "has a leader", "group", "recover", "1", "--from", "a", acceptLoss)
	refusedWith(t, b, "has a leader", "ctrler", "recover", "--from", "a", acceptLoss)
	refusedWith(t, b, "has a leader", "group", "abandon", "1", acceptLoss)
	killEach(t, c.Nodes[1:]...)
	refusedWith(t, a, `no node "c" answers`, "group", "recover", "1", "--from", "c", acceptLoss)
	var plan api.Recovered
	must(t, json.Unmarshal([]byte(cli(t, a, 1, "group", "recover", "1", "--from", "a", "-o", "json")), &plan))
	if plan.Done || len(plan.MayLose) == 0 || fmt.Sprint(plan.Stopped) != "[b c]" {
		t.Errorf("the plan is %+v", plan)
	}
	must(t, b.Wipe())
	must(t, b.Start())
	t.Log(runPage(t, a, "recovery.md", "Recover from the loss of two of three hosts", "1001", "1", "host-a", "a"))
	for _, gid := range []string{"2", "3"} {
		cli(t, a, 0, "group", "recover", gid, "--from", "a", acceptLoss)
	}
	swapAll(t, a, "before", "after")
	d, err := c.Add(harness.Spec{Name: "d", Ctrler: true, Groups: a.Groups})
	must(t, err)
	must(t, d.Start())
	awaitCheck(t, d)
	cli(t, a, 0, "node", "remove", "c")
	replicasEqual(t, d)
	killEach(t, a)
	swapAll(t, d, "after", "without the survivor")
	group(t, d, "leave", "3")
}

// The old majority returns with writes and a config that the survivor never had,
// after that config's number was used again. The groups are recovered before the
// ctrler, and the survivor crashes right after the commit point of one recovery.
func TestOldMajorityIsFenced(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1, 2)
	a, old := c.Nodes[0], c.Nodes[1:]
	awaitCheck(t, a)
	swapAll(t, a, nil, "before")
	replicasEqual(t, a)
	killEach(t, a)
	swapAll(t, old[0], "before", "lost")
	group(t, old[0], "leave", "1")
	group(t, old[0], "join", "1")
	killEach(t, old...)
	must(t, a.Start())
	awaitOpen(t, a, "ctrler", "recover", "--from", "a")
	interrupted := make(chan struct{})
	go func() { defer close(interrupted); a.CLI(cliBound, "group", "recover", "1", "--from", "a", acceptLoss) }()
	must(t, harness.Await(leaderBound, func(context.Context) error {
		_, err := os.Stat(filepath.Join(a.Dir, "recoveries.json"))
		return err
	}))
	killEach(t, a)
	<-interrupted
	must(t, a.Start())
	awaitOpen(t, a, "ctrler", "recover", "--from", "a")
	refusedWith(t, a, "recovery from a is complete", "group", "recover", "1", "--from", "a", acceptLoss)
	cli(t, a, 0, "group", "recover", "2", "--from", "a", acceptLoss)
	cli(t, a, 0, "ctrler", "recover", "--from", "a", acceptLoss)
	swapAll(t, a, "before", "after")
	group(t, a, "leave", "2")
	config := cli(t, a, 0, "config")

	must(t, a.Pause()) // so that the old majority has leaders at its first contact
	must(t, c.Start(old...))
	swapAll(t, old[0], "lost", "lost again")
	must(t, a.Resume())
	swapAll(t, a, "after", "0")
	for i, n := range old {
		logged(t, n, `(?s)(was recovered or abandoned.*){3}`)
		swapAll(t, n, fmt.Sprint(i), fmt.Sprint(i+1))
		madeAnew(t, n, `is fenced.*\.kept-`)
	}
	for _, n := range c.Nodes {
		if awaitCheck(t, n); cli(t, n, 0, "config") != config {
			t.Errorf("%s has another config", n.Name)
		}
	}
	replicasEqual(t, a)
	group(t, a, "join", "2")
	swapAll(t, old[0], "2", "3")
}

// The surviving ctrler replica has missed a new group, two configs and changes of users. Clients
// work meanwhile.
func TestStaleCtrlerAdoptsConfigs(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 1, JoinAll: true},
		append(harness.Three(), harness.Spec{Name: "g1", Groups: []int{1}})...)
	must(t, c.Start())
	a, lost, g1 := c.Nodes[0], c.Nodes[1:3], c.Nodes[3]
	awaitCheck(t, a)
	repliesTo(t, a, "ACL SETUSER removed")
	killEach(t, a)
	g2, err := c.Add(harness.Spec{Name: "g2", Groups: []int{2}})
	must(t, err)
	must(t, g2.Start())
	must(t, harness.Await(leaderBound, func(ctx context.Context) error { return g2.Get(ctx, "/v1/config?num=2", new(any)) }))
	group(t, g1, "leave", "1")
	repliesTo(t, g1, "ACL DELUSER removed", "ACL SETUSER added")
	history := func() string { return cli(t, a, 0, "config", "2") + cli(t, a, 0, "config", "3") }
	want := cli(t, g1, 0, "config", "2") + cli(t, g1, 0, "config", "3")
	killEach(t, lost[0], lost[1], g1, g2)
	must(t, c.Start(a, g2))
	awaitOpen(t, g2, "ctrler", "recover", "--from", "a", "--lost", "1")
	refusedWith(t, g2, "--lost 1", "ctrler", "recover", "--from", "a", acceptLoss)
	must(t, g1.Start())
	awaitOpen(t, g1, "ctrler", "recover", "--from", "a")
	clients := startLoad(&harness.Cluster{Nodes: []*harness.Node{g1, g2}}, 2, "k")
	t.Log(runPage(t, g1, "recovery.md", "Recover the ctrler", "host-a", "a"))
	if got := history(); got != want {
		t.Errorf("the history is\n%s\nand was\n%s", got, want)
	}
	wantPrinted(t, a, "[OK [added default later]]", "ACL SETUSER later", "ACL USERS")
	// A group that was killed before it took config 3 costs a repair, which makes up to two configs.
	if num := cli(t, g1, 0, "group", "join", "1", "--wait"); num != "4\n" && num != "5\n" && num != "6\n" {
		t.Errorf("the next config is %q", num)
	}
	if got := history(); got != want {
		t.Errorf("after the join the history is\n%s\nand was\n%s", got, want)
	}
	must(t, c.Start(lost...))
	awaitCheck(t, a)
	clients.finish(t)
	clients.verify(t)
}

// A group is recovered twice, through another node, while a move waits for it.
func TestRecoverGroup(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 3},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{2}}, harness.Spec{Name: "b", Groups: []int{1, 2}},
		harness.Spec{Name: "c", Groups: []int{1, 2}}, harness.Spec{Name: "d", Groups: []int{1}})
	must(t, c.Start())
	a, d := c.Nodes[0], c.Nodes[3]
	var value any
	for i, leaves := range []string{"1", "2"} {
		from, lost := c.Nodes[1+i], c.Nodes[2-i]
		awaitCheck(t, a)
		swapAll(t, a, value, leaves)
		replicasEqual(t, a)
		killEach(t, lost, d)
		cli(t, a, 0, "group", "leave", leaves)
		refusedWith(t, a, "give --from "+from.Name, "group", "recover", "1", "--from", "a", acceptLoss)
		t.Log(runPage(t, a, "recovery.md", "Recover a group", "1001", "1", "host-a", from.Name))
		must(t, d.Wipe())
		must(t, c.Start(lost, d))
		awaitCheck(t, a)
		group(t, a, "join", leaves)
		value = leaves
	}
	swapAll(t, d, value, "end")
	replicasEqual(t, a)
}
