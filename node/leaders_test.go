package node

import (
	"slices"
	"testing"
	"time"

	"shardkv/internal/shard"
)

func leadsAGroup(n *Node) bool {
	return slices.ContainsFunc(n.cfg.Roles.Groups, func(gid shard.GID) bool {
		g := n.replicas.Group(gid)
		return g != nil && g.Raft().Leading
	})
}

// If this fails, each outage of an unsteady host pauses a group's writes.
func TestLeadAvoidsAHostThatKeepsFailing(t *testing.T) {
	const down, up, rounds = 3 * time.Second, 9 * time.Second, 10
	outages := map[string]func(*virtualCluster){
		"cut off": func(c *virtualCluster) {
			c.eachLink(c.nodes[0], networkOf(c.t).streams.Cut)
			<-time.After(down)
			c.eachLink(c.nodes[0], networkOf(c.t).streams.Heal)
		},
		"crash loop": func(c *virtualCluster) {
			closeAll(c.nodes[:1])
			<-time.After(down)
			c.nodes[0] = c.open(c.nodes[0].cfg)
		},
	}
	for name, outage := range outages {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				c := newVirtualCluster(t, 4, 4, 3)
				returns := 0
				for range rounds {
					outage(c)
					<-time.After(up)
					if leadsAGroup(c.nodes[0]) {
						returns++
					}
				}
				if returns > 1 {
					t.Errorf("the host led again after %d of %d outages", returns, rounds)
				}

				// Its record also counts when a leader stops, and for the ctrler too.
				for _, n := range c.nodes[1:] {
					n.replicas.StepDown()
					settle()
					if leadsAGroup(c.nodes[0]) && returns == 0 || c.nodes[0].replicas.Ctrler().Status().Leading {
						t.Errorf("%s has handed over to the host", n.cfg.Name)
					}
				}
			})
		})
	}
}

func TestLeadsReturnAfterARollingRestart(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 3, 3, 3)
		for i, n := range c.nodes {
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
			<-time.After(3 * time.Second)
			c.nodes[i] = c.open(n.cfg)
			await(t, "service", func() bool { return c.nodes[i].allServing(t.Context()) })
		}
		<-time.After(45 * time.Second) // two rounds of hand-overs
		for _, n := range c.nodes {
			if !leadsAGroup(n) {
				t.Errorf("%s leads no group", n.cfg.Name)
			}
		}
	})
}
