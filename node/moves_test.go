package node

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/config"
)

// shardOf returns the shard of a word such as "jobs@2".
func (c *virtualCluster) shardOf(word string) shard.ID {
	return shard.Of([]byte(c.place(word)), c.nodes[0].cfg.Cluster.Shards)
}

// move returns the config that gives a shard to a group.
func (c *virtualCluster) move(s shard.ID, to shard.GID) uint64 {
	c.t.Helper()
	done, err := c.nodes[0].admin.Change(c.t.Context(), api.Change{Verb: api.Move, Shard: int(s), To: uint32(to), RequestID: rand.Text()})
	if err != nil {
		c.t.Fatal(err)
	}
	return done.ConfigNum
}

// awaitMove waits until a group serves a shard and its donor has dropped it.
func (c *virtualCluster) awaitMove(s shard.ID, to shard.GID) {
	c.t.Helper()
	await(c.t, fmt.Sprintf("end of the move of shard %d to group %d", s, to), func() bool {
		return slices.ContainsFunc(c.nodes, func(n *Node) bool {
			g := n.replicas.Group(to)
			if g == nil {
				return false
			}
			_, view, _ := g.Published()
			return view.Shard(s).Status == migrate.Serving
		})
	})
}

func (c *virtualCluster) setPullRate(bytesPerSecond int64) {
	for _, n := range c.nodes {
		next := *n.reloaded.Load()
		next.applied.Migration.PullRate = bytesPerSecond
		n.reloaded.Store(&next)
	}
}

// fill makes the shard of a word so large that it is served while it is copied.
func (c *virtualCluster) fill(word string) {
	c.t.Helper()
	_, tag, _ := strings.Cut(c.place(word), "{")
	client := c.connect(0, 0)
	for i := range 30 {
		if err := client.run(fmt.Sprintf("SET filler%d{%s $bytes100000", i, tag), 0, nil); err != nil {
			c.t.Fatal(err)
		}
	}
}

// finish stops a workload once it has done so many operations, none of which may fail.
func (c *virtualCluster) finish(w *workload, operations int64) {
	c.t.Helper()
	await(c.t, "end of the operations", func() bool { return w.done.Load() >= operations || w.failed.Load() > 0 })
	w.stop()
	if w.failed.Load() > 0 {
		c.t.Fatalf("%d of %d operations failed: %v", w.failed.Load(), w.failed.Load()+w.done.Load(), *w.lastError.Load())
	}
}

func TestShardThatWaitsForItsMoveIsServedAndListed(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 4, 4, 3)
		c.fill("large@2")
		c.setPullRate(config.MinRate)
		large := c.shardOf("large@2")
		waiting := c.shardOf("a@1")
		c.move(large, 4)
		c.move(waiting, 3)
		c.awaitMove(waiting, 3)
		num := c.move(waiting, 4)
		settle()

		operation := "INCR a@1\nGET a@1\nMGET a@1 b@2\nMSET a@1 1 b@2 1\nEVAL $script 2 a@1 b@2\nDBSIZE"
		scripts := map[string]string{"script": "return redis.call('INCR', KEYS[1]) + redis.call('INCR', KEYS[2])"}
		c.finish(c.start(&workload{operation: operation, scripts: scripts, clients: 4, nodes: []int{0, 1, 2, 3}}), 12)

		status := c.nodes[0].admin.Status(t.Context())
		status.Diagnose(time.Now())
		at := slices.IndexFunc(status.Migrations, func(m api.Migration) bool { return m.Shard == int(waiting) })
		if len(status.Migrations) != 2 || at < 0 || len(status.Problems) > 0 {
			t.Fatalf("moves %+v, problems %q", status.Migrations, status.Problems)
		}
		m := status.Migrations[at]
		reason := fmt.Sprintf("group 4: still at config %d, until shard %d has moved", num-2, large)
		if m.From != 3 || m.To != 4 || m.ConfigNum != num || m.Phase != "waiting" || m.WaitsFor != reason {
			t.Errorf("the waiting move is %+v", m)
		}

		c.setPullRate(config.Unlimited)
		c.awaitMove(waiting, 4)
		if left := c.nodes[0].admin.Status(t.Context()).Migrations; len(left) > 0 {
			t.Errorf("moves %+v", left)
		}
	})
}

// Only a move of one of its own shards may cost a reader an attempt, and readers never wait for each other.
func TestReadsOfUnwrittenKeysBesideMoves(t *testing.T) {
	t.Parallel()
	for name, moved := range map[string]string{"other shard": "other@1", "own shard": "a@1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, func(t *testing.T) {
				c := newVirtualCluster(t, 4, 4, 3)
				const keys = "a@1 b@2 c@3 d@4 e@1"
				s := c.shardOf(moved)
				own := slices.ContainsFunc(strings.Fields(keys), func(word string) bool { return c.shardOf(word) == s })
				if own != (name == "own shard") {
					t.Fatalf("shard %d does not fit the case", s)
				}
				w := c.start(&workload{
					operation: "MGET " + keys + "\nEVAL_RO $script 5 " + keys, clients: 30, nodes: []int{0, 1, 2, 3}, pause: 10 * time.Millisecond,
					scripts: map[string]string{"script": "return redis.call('MGET', unpack(KEYS))"},
				})
				before := c.counters()
				for i := range 16 {
					to := shard.GID(1 + (i+1)%4)
					c.move(s, to)
					c.awaitMove(s, to)
				}
				c.finish(w, 300)
				after := c.counters()
				lost := func(why string) float64 {
					return after["transaction_attempts_total/"+why] - before["transaction_attempts_total/"+why]
				}
				if lost("busy") > 0 || !own && lost("conflict") > 0 {
					t.Errorf("%v attempts found a key held, and %v had a conflict", lost("busy"), lost("conflict"))
				}
			})
		})
	}
}

func TestMoveGoesAroundABrokenLink(t *testing.T) {
	t.Parallel()
	// Node N leads group N, and the next nodes follow. The clients use node 1, which reaches all others.
	for name, test := range map[string]struct {
		nodes, replicas int
		to              shard.GID
	}{
		"each leader follows the other":  {3, 3, 3},
		"no leader follows the other":    {6, 3, 5},
		"the donor has no other replica": {3, 1, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, func(t *testing.T) {
				c := newVirtualCluster(t, test.nodes, int(test.to), test.replicas)
				c.fill("large@2")
				donor := c.nodes[1].cfg.Listen.Peer
				recipient := c.nodes[test.to-1].cfg.Listen.Peer
				networkOf(t).streams.Cut(donor, recipient)
				networkOf(t).streams.Cut(recipient, donor)
				for _, word := range []string{"small@2", "large@2"} {
					w := c.start(&workload{operation: "INCR " + word, clients: 1, nodes: []int{0}, pause: 100 * time.Millisecond})
					c.move(c.shardOf(word), test.to)
					c.awaitMove(c.shardOf(word), test.to)
					c.finish(w, w.done.Load()+1)
				}
			})
		})
	}
}
