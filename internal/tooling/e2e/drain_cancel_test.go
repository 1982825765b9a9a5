//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	workload "shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// A drain is cancelled halfway while clients work, and the host gets its share again.
func TestCancelDrain(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	specs := harness.Automatic(4)
	for i := range specs {
		specs[i].Zone = ""
	}
	c := newCluster(t, harness.Settings{Shards: 32, CtrlerReplicas: 3, GroupReplicas: 3, MinGroups: 3, RebalanceAfter: "2s"}, specs...)
	must(t, c.Start())
	awaitRest(t, c)
	targets := func() []workload.Target { return clientTargets(c) }
	must(t, workload.Fill(targets(), 50))
	l := workload.Start(2, 1, targets)
	stop := sync.OnceFunc(l.Stop)
	defer stop()
	expect := func(line string, wantStatus int, want string) {
		t.Helper()
		out, errs, status := c.Nodes[3].CLI(cliBound, strings.Fields(line)...)
		if status != wantStatus || !strings.Contains(out+errs, want) {
			t.Fatalf("%s: exit status %d: %s%s", line, status, out, errs)
		}
	}

	expect("node drain a", 0, "is being drained")
	must(t, harness.Await(restBound, func(ctx context.Context) error {
		s, err := c.Nodes[3].Status(ctx)
		if err == nil && len(s.Retired) == 0 && !slices.ContainsFunc(s.Groups, func(g api.Group) bool { return g.Retiring }) {
			err = fmt.Errorf("the drain has not begun: %+v", s.Plan)
		}
		return err
	}))
	expect("rebalance pause", 0, "paused")
	expect("node drain b --cancel", 0, "b is not being drained")
	expect("node drain nobody --cancel", 1, "there is no node")
	expect("node drain a --cancel --dry-run", 0, "a can stay")
	expect("node drain a --cancel", 0, "a stays")
	expect("node drain a --cancel", 0, "a stays") // It may be repeated.
	expect("rebalance resume", 0, "on")
	members := awaitRest(t, c).Members
	if len(members) != 4 || slices.ContainsFunc(members, func(m api.Member) bool { return m.Draining || len(m.Groups) != 3 }) {
		t.Errorf("want four members with three groups each: %+v", members)
	}
	stop()
	wantLegal(t, l)
}
