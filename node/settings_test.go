package node

import (
	"slices"
	"testing"
	"time"
)

func TestStatusNamesDifferingSettings(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 3, 1, 3)
		before := c.nodes[0].admin.Status(t.Context()).Warnings
		cfg := c.nodes[2].cfg
		if err := c.nodes[2].Close(); err != nil {
			t.Fatal(err)
		}
		cfg.Cluster.ReplaceAfter = 7 * time.Minute
		cfg.Cluster.RebalanceAfter = time.Minute // which is the default
		c.nodes[2] = c.open(cfg)
		<-time.After(10 * time.Second)
		got := c.nodes[0].admin.Status(t.Context()).Warnings
		want := "the nodes differ in cluster.replace_after (7m0s on dev-2; never on dev-0, dev-1): set the same value on all"
		if len(got) != len(before)+1 || !slices.Contains(got, want) {
			t.Errorf("got %q", got)
		}
	})
}
