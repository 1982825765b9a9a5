package node

import (
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
)

func TestPermitOutlastsElectionsAndExpires(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 4, 1, 3)
		gateway := c.nodes[3]
		want := func(name, reason string) {
			t.Helper()
			answer, err := gateway.admin.OKToStop(t.Context(), name)
			if err != nil || answer.Permit != (reason == "") || !strings.Contains(answer.Reason, reason) {
				t.Fatalf("got %+v, %v; want %q", answer, err, reason)
			}
		}
		want("dev-0", "")
		want(gateway.cfg.Name, "")
		for _, n := range c.nodes[:3] {
			n.replicas.StepDown()
			settle()
			want("dev-1", "dev-0 holds a permit")
		}
		if !testsize.Long() {
			return
		}
		<-time.After(9 * time.Minute)
		want("dev-1", "dev-0 holds a permit")
		<-time.After(time.Minute)
		want("dev-1", "")
	})
}

// Two hosts without replicas may stop together, so the planner must not put them into one group.
func TestPlannerWaitsForPermits(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := &virtualCluster{t: t}
		dir := t.TempDir()
		t.Cleanup(func() { closeAll(c.nodes) })
		o := DevOptions{Replicas: 3, Shards: 32, ClientPort: 7000, Grow: time.Hour}
		grow := func(size int) {
			for i := len(c.nodes); i < size; i++ {
				c.nodes = append(c.nodes, c.open(o.node(i, dir)))
			}
			for _, n := range c.nodes {
				await(t, "service", func() bool { return len(n.peers.Config().Groups) == 3 && n.allServing(t.Context()) })
			}
		}
		grow(3)
		first := c.nodes[0]
		pause := func(paused bool) {
			if err := first.rebalance.Pause(t.Context(), paused); err != nil {
				t.Fatal(err)
			}
		}
		pause(true)
		grow(5)
		for _, n := range c.nodes[3:] {
			if answer, err := n.admin.OKToStop(t.Context(), n.cfg.Name); !answer.Permit {
				t.Fatalf("got %+v, %v", answer, err)
			}
		}
		pause(false)
		<-time.After(15 * time.Second)
		assigned := func(i int) []shard.GID { return first.peers.Registry().Layout.Assigned(c.nodes[i].cfg.Name) }
		if len(assigned(3))+len(assigned(4)) > 0 {
			t.Fatalf("the holders got the groups %v and %v", assigned(3), assigned(4))
		}

		for i := 3; i < 5; i++ {
			closeAll(c.nodes[i : i+1])
			c.nodes[i] = c.open(c.nodes[i].cfg)
		}
		await(t, "a shared group", func() bool {
			return slices.ContainsFunc(assigned(3), func(gid shard.GID) bool { return slices.Contains(assigned(4), gid) })
		})
		// That group has no shards yet, and counts anyway.
		one, _ := first.admin.OKToStop(t.Context(), "dev-3")
		other, _ := first.admin.OKToStop(t.Context(), "dev-4")
		if one.OK && other.OK {
			t.Error("both may stop")
		}
	})
}
