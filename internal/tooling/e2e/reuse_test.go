//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// A host that has left is wiped and given other seeds, while the old nodes still list it.
func TestReusedHost(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	settings := harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1, JoinAll: true}
	old := newCluster(t, settings, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "b"})
	must(t, old.Start())
	must(t, old.AwaitServing(time.Minute))
	stays, host := old.Nodes[0], old.Nodes[1]
	do(t, stays, "SET", "cluster", "old")
	if out, errs, status := host.CLI(time.Minute, "node", "leave"); status != 0 {
		t.Fatalf("node leave: exit status %d\n%s%s", status, out, errs)
	}
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if host.Running() {
			return fmt.Errorf("%s still runs", host.Name)
		}
		return nil
	}))

	next := newCluster(t, settings, harness.Spec{Name: "x", Ctrler: true, Groups: []int{1}})
	must(t, host.Wipe())
	host.Env = []string{"SHARDKV_GOSSIP_JOIN=" + next.Nodes[0].Gossip}
	must(t, host.Start())
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		_, err := host.Status(ctx)
		return err
	}))
	must(t, stays.Kill()) // a node that starts contacts its seeds at once
	must(t, stays.Start())
	must(t, harness.Await(time.Minute, stays.Serving))
	must(t, next.Start())
	must(t, harness.Await(time.Minute, host.Serving))
	if got := do(t, host, "GET", "cluster"); got != nil {
		t.Errorf("the host serves the %v cluster", got)
	}
}

// The only seed cannot find the cluster by itself, and is back before gossip calls it dead.
func TestOnlySeedIsWiped(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(1)...)
	seed := c.Nodes[0]
	for _, n := range c.Nodes {
		n.Env = []string{"SHARDKV_GOSSIP_JOIN=" + seed.Gossip}
	}
	must(t, c.Start())
	must(t, c.AwaitServing(time.Minute))
	do(t, seed, "SET", "k", "v")
	must(t, seed.Kill())
	must(t, seed.Wipe())
	must(t, seed.Start())
	must(t, c.AwaitServing(2*time.Minute))
	if got := do(t, seed, "GET", "k"); got != "v" {
		t.Errorf("GET through the wiped seed: %v", got)
	}
}
