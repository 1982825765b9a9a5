//go:build e2e

package e2e

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/harness"
)

// The gateway stays up, and the host b joins while no follower runs.
func TestOnlyNodesWithReplicasKeepAPrimaryOpen(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	cluster := startShape(t, 8, 1, 1, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "gateway"})
	a, gateway, west := cluster.Nodes[0], cluster.Nodes[1], emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	follower, _ := followBoth(t, a, west, dir)
	stopFollower(t, follower)
	b, err := cluster.Add(harness.Spec{Name: "b", Groups: []int{2}})
	must(t, err)
	must(t, cluster.Start(b))
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		s, err := a.Status(ctx)
		if err == nil && (len(s.Groups) < 2 || s.Groups[1].Shards == 0) {
			return errors.New("the new group has not joined")
		}
		return err
	}))
	awaitWritable(t, b)
	must(t, a.Kill())
	must(t, a.Start())
	awaitWritable(t, gateway)

	must(t, a.Kill())
	must(t, b.Kill())
	wantStandby(t, west, 0, "are lost", "promote", dir, "--force")
	must(t, cluster.Start(a, b))
	awaitStandbyProblem(t, a, "shardkv standby open")
	awaitSite(t, a, func(s backup.Site) bool { return !s.Shards.AnyOpen() })
	awaitStandbyProblem(t, gateway, "shardkv standby open") // It refuses walks once it has the reports.
	wantClosedToClients(t, gateway)
}

func TestConfirmationFromBeforeARestartIsRefused(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	east, west := emptyNode(t, 8, 1), emptyNode(t, 8, 1)
	follower, _ := followBoth(t, east, west, filepath.Join(t.TempDir(), "points"))
	stopFollower(t, follower)
	must(t, east.Kill())
	must(t, east.Start())
	var late backup.RoleRequest
	awaitSite(t, east, func(s backup.Site) bool {
		late = backup.RoleRequest{Cluster: s.Cluster, Ticket: s.Ticket, Next: s.Shards.Confirm()}
		for _, state := range s.Shards {
			late.Terms = append(late.Terms, state.Term)
		}
		return s.Shards.Unconfirmed()
	})

	must(t, east.Kill())
	must(t, east.Start())
	awaitSite(t, east, func(s backup.Site) bool { return s.Shards.Unconfirmed() })
	err := east.Post(t.Context(), backup.PathRole, late, new(backup.Site))
	if err == nil || !strings.Contains(err.Error(), "restarted") {
		t.Errorf("the late request got %v", err)
	}
	wantClosedToClients(t, east)
}
