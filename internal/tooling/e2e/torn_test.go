//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

const renamedMembers = 100_000

// largeRename is the RENAME of a set in group 2, which also decides it, to a key in group 1.
type largeRename struct {
	from, to string
	gateway  *harness.Node
}

// prepareRename fills the set, and starts a gateway that dies before so many rounds of Applies.
func prepareRename(t *testing.T, c *harness.Cluster, round int) (r largeRename) {
	t.Helper()
	bin, err := harness.FailpointBinary()
	must(t, err)
	a := c.Nodes[0]
	awaitCheck(t, a)
	// The order in which the groups have joined decides which of them has the low shards.
	cli(t, a, 0, "group", "move", "0", "2", "--wait")
	for i := 0; ; i++ {
		var from, to api.Location
		r.from, r.to = fmt.Sprint("from", i), fmt.Sprint("to", i*i)
		must(t, a.Get(t.Context(), "/v1/locate?key="+r.from, &from))
		must(t, a.Get(t.Context(), "/v1/locate?key="+r.to, &to))
		if from.GID == 2 && to.GID == 1 && from.Shard < to.Shard { // the lower shard is the home
			break
		} else if i == 1000 {
			t.Fatal("group 2 has no shard below one of group 1")
		}
	}
	for first := 0; first < renamedMembers; first += 5000 {
		add := []string{"SADD", r.from}
		for i := range 5000 {
			add = append(add, fmt.Sprint(first+i))
		}
		replyOnceServed(t, a, add...)
	}
	r.gateway, err = c.Add(harness.Spec{Name: "gateway", Bin: bin, Env: []string{fmt.Sprint("SHARDKV_FAILPOINTS=txn.apply.before=kill@", round)}})
	must(t, err)
	must(t, r.gateway.Start())
	must(t, c.AwaitServing(leaderBound))
	return r
}

func (r largeRename) runUntilKilled(t *testing.T) {
	t.Helper()
	conn := harness.Client{Addr: r.gateway.Client}
	defer conn.Close()
	must(t, harness.Await(leaderBound, func(context.Context) error {
		reply, _, err := conn.Do("RENAME", r.from, r.to)
		if r.gateway.Running() {
			return fmt.Errorf("the gateway survives the RENAME: %v, %v", reply, err)
		}
		return nil
	}))
}

func replyOnceServed(t *testing.T, n *harness.Node, args ...string) any {
	t.Helper()
	conn := harness.Client{Addr: n.Client}
	defer conn.Close()
	reply, _, err := conn.Retry(leaderBound, args...)
	must(t, err)
	return reply
}

func wantMembers(t *testing.T, n *harness.Node, key string, counted, listed int) {
	t.Helper()
	count := replyOnceServed(t, n, "SCARD", key)
	members, _ := replyOnceServed(t, n, "SMEMBERS", key).([]any)
	if count != int64(counted) || len(members) != listed {
		t.Fatalf("%s counts %v members and lists %d, want %d and %d", key, count, len(members), counted, listed)
	}
}

// loseDecision ends group 2 when group 1 has applied only the header of the new key.
func loseDecision(t *testing.T) (*harness.Node, largeRename) {
	t.Helper()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "b", Groups: []int{2}})
	must(t, c.Start())
	r := prepareRename(t, c, 2)
	r.runUntilKilled(t)
	killEach(t, c.Nodes[1])
	return c.Nodes[0], r
}

func TestRenameStaysWholeWithoutItsDecision(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	a, r := loseDecision(t)
	if out := cli(t, a, 1, "verify", "--timeout", "10s"); strings.Contains(out, "! torn") {
		t.Errorf("a key that is still being written counts as torn:\n%s", out)
	}
	dir, restored := t.TempDir(), emptyNode(t, 4, 1)
	cli(t, a, 0, "backup", "create", "--partial", dir)
	cli(t, restored, 0, "backup", "restore", dir)
	wantMembers(t, restored, r.to, renamedMembers, renamedMembers)

	if plan := cli(t, a, 1, "group", "abandon", "2"); !strings.Contains(plan, fmt.Sprintf("%q", r.to)) {
		t.Errorf("the warning does not name the key:\n%s", plan)
	}
	cli(t, a, 0, "group", "abandon", "2", acceptLoss)
	wantMembers(t, a, r.to, renamedMembers, renamedMembers)
	replicasEqual(t, a)
}

// The survivor of group 1 has stopped after the first parts, and group 2 has the decision.
func TestRenameIsAbsentFromALaggingSurvivor(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	bin, err := harness.FailpointBinary()
	must(t, err)
	points := filepath.Join(t.TempDir(), "points")
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 3},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{2}}, harness.Spec{Name: "b", Groups: []int{2}},
		harness.Spec{Name: "c", Groups: []int{1, 2}}, harness.Spec{Name: "d", Groups: []int{1}},
		harness.Spec{Name: "e", Groups: []int{1}, Bin: bin, Env: []string{"SHARDKV_FAILPOINTS=@" + points}})
	must(t, c.Start())
	a, survivor := c.Node("a"), c.Node("e")
	r := prepareRename(t, c, 1)
	must(t, os.WriteFile(points, []byte("consensus.append.after=kill@3"), 0o600))
	r.runUntilKilled(t)
	killEach(t, c.Node("c"), c.Node("d"))
	_, err = survivor.ExitCode()
	must(t, err)
	must(t, os.Remove(points))
	must(t, survivor.Start())
	awaitOpen(t, a, "group", "recover", "1", "--from", "e")
	t.Log(cli(t, a, 0, "group", "recover", "1", "--from", "e", acceptLoss))
	wantMembers(t, a, r.to, 0, 0)
	replicasEqual(t, a)
}
