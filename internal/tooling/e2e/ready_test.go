//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// TestReadyWithoutAGroup: a load balancer that asks /readyz keeps its nodes when one group
// of two is lost, and a node that starts then says what is missing.
func TestReadyWithoutAGroup(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "b", Groups: []int{2}}, harness.Spec{Name: "c"})
	must(t, c.Start())
	must(t, c.AwaitServing(3*formBound))
	stays, starts, lost := c.Nodes[0], c.Nodes[2], c.Nodes[1]
	if got := httpStatus(t, stays, "/readyz", ""); got != http.StatusOK {
		t.Fatalf("readyz: %d", got)
	}
	must(t, lost.Kill())
	must(t, harness.Await(formBound, func(ctx context.Context) error {
		s, err := stays.Status(ctx)
		for _, g := range s.Groups {
			if g.GID == 2 && g.Leader != "" {
				err = fmt.Errorf("group 2 is led by %s", g.Leader)
			}
		}
		return err
	}))
	if got := httpStatus(t, stays, "/readyz", ""); got != http.StatusOK {
		t.Errorf("readyz without group 2: %d", got)
	}
	must(t, starts.Kill())
	must(t, starts.Start())
	must(t, harness.Await(formBound, func(ctx context.Context) error {
		if err := starts.Get(ctx, "/readyz", new(any)); err == nil || !strings.Contains(err.Error(), "group 2 has no leader") {
			return fmt.Errorf("readyz of a node that starts without group 2: %w", err)
		}
		return nil
	}))
	awaitClientScope(t, starts, http.StatusOK) // it has never heard group 2
}
