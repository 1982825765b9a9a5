package traffic

import (
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/peertest"
)

// Hot keys come from every node itself, and one that does not answer is named.
func TestTrafficBeforeReports(t *testing.T) {
	peertest.Run(t, func(t *testing.T, c *peertest.Cluster) {
		services := map[string]*Service{}
		for id, n := range c.Nodes {
			services[id] = NewService(id, NewTracker(peertest.Shards, false, func() []shard.GID { return nil }), n.Net, n.Peers.Table, noSets)
		}
		c.Nodes["10"].Net.Close()
		if got := services["04"].Traffic(c.Ctx, false); len(got.Nodes) != 11 || len(got.Unanswered) != 1 || got.Unanswered[0] != "host-10" {
			t.Errorf("nodes %v, unanswered %v", got.Nodes, got.Unanswered)
		}
	})
}
