//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// The record of a node's file counts towards the limits of the stored users.
func TestRemovedNodeLeavesNoRecordOfItsUsers(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1, Password: "password"},
		harness.Spec{Name: "staying", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "removed"}, harness.Spec{Name: "leaving"})
	must(t, c.Start())
	must(t, c.AwaitServing(time.Minute))
	staying, removed, leaving := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	wantRecord := func(n *harness.Node, want bool) {
		t.Helper()
		must(t, harness.Await(leaderBound, func(context.Context) error {
			users, err := os.ReadFile(filepath.Join(staying.Dir, "users.bin"))
			if strings.Contains(string(users), n.Name) != want {
				return fmt.Errorf("want a record of %s: %t, in %q", n.Name, want, users)
			}
			return err
		}))
	}
	wantRecord(removed, true)
	wantRecord(leaving, true)
	_, err := removed.Stop()
	must(t, err)
	cli(t, staying, 0, "node", "remove", removed.Name)
	wantRecord(removed, false)
	cli(t, leaving, 0, "node", "leave")
	wantRecord(leaving, false)
	wantRecord(staying, true)
}

func TestCtrlerRecoveryWarnsOfDeletedUsers(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1)
	a, b := c.Nodes[0], c.Nodes[1]
	repliesTo(t, a, "ACL SETUSER former on >password")
	_, err := a.Stop()
	must(t, err)
	leader(t, c, 0)
	repliesTo(t, b, "ACL DELUSER former")
	killEach(t, c.Nodes[1:]...)
	must(t, a.Start())
	awaitOpen(t, a, "ctrler", "recover", "--from", "a")
	if out := cli(t, a, 0, "ctrler", "recover", "--from", "a", acceptLoss); !strings.Contains(out, "a deleted user") {
		t.Errorf("the recovery does not mention users:\n%s", out)
	}
	openSession(t, a).want("AUTH former password", "+OK")
}
