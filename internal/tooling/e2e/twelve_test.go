//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// Above eight nodes reports come through a relay, seconds late. Commands must not rely on them.
func TestCommandsJustAfterTwelveNodesFormed(t *testing.T) {
	skipIfShort(t)
	var specs []harness.Spec
	for i := range 12 {
		spec := harness.Spec{Name: fmt.Sprintf("n%02d", i), Ctrler: i < 3}
		if i >= 3 {
			spec.Groups = []int{i / 3}
		}
		specs = append(specs, spec)
	}
	c := newCluster(t, harness.Settings{Shards: 12, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, c.Start())
	n := c.Nodes[4]
	must(t, harness.Await(3*leaderBound, func(ctx context.Context) error {
		s, err := n.Status(ctx)
		if err == nil && (len(s.Groups) != 3 || s.Groups[0].States.Serving != 4 || s.Groups[1].States.Serving != 4 || s.Groups[2].States.Serving != 4) {
			err = fmt.Errorf("groups %+v", s.Groups)
		}
		return err
	}))
	for _, n := range []*harness.Node{c.Nodes[10], c.Nodes[7], n, c.Nodes[1]} {
		var shards []api.Shard
		must(t, n.Get(t.Context(), "/v1/shards", &shards))
		for _, s := range shards {
			if len(s.Replicas) == 0 {
				t.Errorf("%s lists no replica: %+v", n.Name, s)
			}
		}
		if len(shards) < 12 {
			t.Errorf("%s lists %d shards", n.Name, len(shards))
		}
	}
	var v api.Verification
	out, errs, status := c.Nodes[8].CLI(2*leaderBound, "verify", "-o", "json")
	if err := json.Unmarshal([]byte(out), &v); err != nil || status != 0 || len(v.Shards) < 12 || len(v.Unanswered) > 0 {
		t.Errorf("verify: exit %d: %s%s", status, out, errs)
	}
}
