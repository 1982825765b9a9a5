//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	workload "shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// A reload of cluster.max_groups merges the groups of four hosts under load. The fourth is then a
// spare, which status explains and which has no Sentinel clients.
func TestAutoMergesToMaxGroups(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	settings := harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3, MaxGroups: 2, RebalanceAfter: "2s"}
	c := newCluster(t, settings, harness.Automatic(4)...)
	must(t, c.Start())
	if groups := awaitRest(t, c).Groups; len(groups) != 2 {
		t.Fatalf("a limit of two gives %d groups", len(groups))
	}
	awaitMasters(t, c.Nodes, spreadOver(4))
	targets := func() []workload.Target { return clientTargets(c) }
	must(t, workload.Fill(targets(), 50))
	l := workload.Start(2, 1, targets)
	stop := sync.OnceFunc(l.Stop)
	defer stop()

	// The lowest limit counts, also at a node that does not lead the ctrler.
	c.MaxGroups = 1
	must(t, c.Nodes[3].Reload())
	var s api.Status
	must(t, harness.Await(restBound, func(ctx context.Context) (err error) {
		s, err = c.Nodes[0].Status(ctx)
		if err == nil && (len(s.Groups) != 1 || len(s.Plan) > 0 || len(s.Problems) > 0) {
			<-time.After(200 * time.Millisecond)
			return fmt.Errorf("%d groups, the plan %v and the problems %q", len(s.Groups), s.Plan, s.Problems)
		}
		return err
	}))
	warnings := strings.Join(s.Warnings, "\n")
	if !strings.Contains(warnings, "cluster.max_groups is 1, so no group is left for") || strings.Contains(warnings, "restart") {
		t.Errorf("the warnings are %q", s.Warnings)
	}
	// Clients stay spread for some seconds, and one of their masters may lead until it hands the group over.
	awaitMasters(t, c.Nodes, spreadOver(1))
	leader := awaitMasterLeads(t, c, c.Nodes)
	awaitMasters(t, c.Nodes, func(masters []string) bool {
		return slices.Equal(slices.Compact(slices.Clone(masters)), []string{leader.Client})
	})
	stop()
	wantLegal(t, l)
	if faults := workload.Filled(targets(), 50); len(faults) > 0 {
		t.Errorf("%q", faults)
	}
}
