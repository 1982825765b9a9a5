//go:build e2e

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/standby"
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
	for _, line := range []string{"DBSIZE", "SCAN 0", "KEYS *", "RANDOMKEY", "GET a", "SET a 1", "MSET a 1 b 2 c 3", "EVAL return(redis.call('incr',KEYS[1])) 1 a"} {
		must(t, harness.Await(time.Minute, func(context.Context) error {
			conn := &harness.Client{Addr: gateway.Client}
			defer conn.Close()
			_, _, err := conn.Do(strings.Fields(line)...)
			if err == nil || err.Error() == kv.TextStandby {
				t.Fatalf("%s: %v", line, err)
			}
			if err.Error() != kv.TextUnconfirmed {
				return err
			}
			return nil
		}))
	}
	awaitStandbyProblem(t, a, "shardkv standby promote DEST")
	awaitSite(t, a, func(s backup.Site) bool { return !s.Shards.AnyOpen() })
	wantClosedToClients(t, gateway)
}

func TestLateConfirmationIsRefused(t *testing.T) {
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
	awaitSite(t, east, func(s backup.Site) bool { return late.Ticket.Left(s.Ticket) <= 0 })
	if err := east.Post(t.Context(), backup.PathRole, late, new(backup.Site)); err == nil || !strings.Contains(err.Error(), "is late") {
		t.Errorf("the late request got %v", err)
	}
	awaitSite(t, east, func(s backup.Site) bool {
		late.Ticket = s.Ticket
		return true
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

// The follower is stopped, but not yet overdue.
func TestStatusShowsAnInterruptedDemotion(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	east, west := emptyNode(t, 8, 1), emptyNode(t, 8, 1)
	follower, _ := followBoth(t, east, west, filepath.Join(t.TempDir(), "points"))
	must(t, follower.Signal(syscall.SIGSTOP))
	awaitSite(t, east, func(s backup.Site) bool {
		demotion := backup.RoleRequest{Cluster: s.Cluster, Next: s.Shards.Demote(standby.Point{})}
		for _, state := range s.Shards {
			demotion.Terms = append(demotion.Terms, state.Term)
		}
		return east.Post(t.Context(), backup.PathRole, demotion, new(backup.Site)) == nil
	})
	s, err := east.Status(t.Context())
	if err != nil || !strings.Contains(strings.Join(s.Problems, "\n"), "a demotion is under way") {
		t.Errorf("the problems are %q, %v", s.Problems, err)
	}
	must(t, follower.Signal(syscall.SIGCONT))
	wantStandby(t, east, 0, "is a standby at", "demote")
	s, err = east.Status(t.Context())
	if err != nil || strings.Contains(strings.Join(s.Problems, "\n"), "demotion") {
		t.Errorf("the problems are %q, %v", s.Problems, err)
	}
}

// A pipe takes the place of the catalog's temporary file, and blocks the follower that opens it.
func TestFollowerThatHangsInAWriteIsReplaced(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	east, west := emptyNode(t, 8, 1), emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	followBoth(t, east, west, dir)
	pipe := filepath.Join(dir, "manifest.json.tmp")
	must(t, harness.Await(time.Minute, func(context.Context) error { return syscall.Mkfifo(pipe, 0o600) }))
	awaitSite(t, east, func(s backup.Site) bool { return !s.Followed })
	must(t, os.Remove(pipe))
	runFollower(t, east.HTTP, dir, "1h")
	awaitCopied(t, east, west)
}
