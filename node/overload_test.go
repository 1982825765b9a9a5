package node

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/node/router/overload"
)

// overload keeps all gates of a group full and overloaded on all nodes, until relieve is called.
func (c *virtualCluster) overload(gid shard.GID) (relieve func()) {
	var each []func()
	for _, n := range c.nodes {
		for _, class := range []overload.Class{overload.Reads, overload.Writes, overload.Forwards} {
			each = append(each, c.overloadGate(n, gid, class))
		}
	}
	return func() {
		for _, relieve := range each {
			relieve()
		}
	}
}

// overloadGate does so for one gate of one node. It takes the room of each size of request.
func (c *virtualCluster) overloadGate(n *Node, gid shard.GID, class overload.Class) (relieve func()) {
	gates := n.router.Gates()
	var tickets []*overload.Ticket
	for _, kind := range []overload.Kind{overload.Ordinary, overload.LargeWrite} {
		for weight := 1; weight <= 1024; weight *= 2 {
			for admitted := true; admitted; {
				ticket := &overload.Ticket{Kind: kind}
				ticket.Add(gid, class, weight)
				tickets = append(tickets, ticket)
				admitted = gates.TryEnter(ticket)
			}
		}
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	gates.NoteWait(gid, class, time.Second)
	wg.Go(func() {
		for wake.Sleep(ctx, 10*time.Millisecond) {
			gates.NoteWait(gid, class, time.Second)
		}
	})
	return func() {
		cancel()
		wg.Wait()
		for _, ticket := range tickets {
			ticket.Leave()
		}
	}
}

// The rates under real overload are in chaos.TestQueuedWork. This shows that no way of access avoids the gates.
func TestEveryWayIsAdmitted(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 4, 3, 1)
		relieve := c.overload(3)
		start := func(way, group int) *workload {
			words := strings.NewReplacer("~", fmt.Sprintf("%d:%d:", way, group), "@x", fmt.Sprint("@", group))
			return c.start(&workload{
				operation: words.Replace(waysOfAccess[way].operation),
				scripts:   map[string]string{"set": "for _, key in ipairs(KEYS) do redis.call('set', key, ARGV[1]) end"},
				clients:   1, nodes: []int{3}, pause: time.Second,
			})
		}
		var bystanders, refused []*workload
		for way := range waysOfAccess {
			bystanders = append(bystanders, start(way, 2))
			refused = append(refused, start(way, 3))
		}
		<-time.After(20 * time.Second)
		for way, access := range waysOfAccess {
			if w := bystanders[way]; w.failed.Load() > 0 || w.done.Load() < 15 {
				t.Errorf("%s in another group: %d done, %d failed", access.name, w.done.Load(), w.failed.Load())
			}
			w := refused[way]
			if w.done.Load() > 0 || w.failed.Load() == 0 {
				t.Errorf("%s: %d done, %d failed", access.name, w.done.Load(), w.failed.Load())
			} else if err := fmt.Sprint(*w.lastError.Load()); !strings.Contains(err, "TRYAGAIN") {
				t.Errorf("%s: %s", access.name, err)
			}
		}
		for s := range shard.ID(c.nodes[2].cfg.Cluster.Shards) {
			if keys := c.nodes[2].replicas.Group(3).Count(s).Keys; keys > 0 {
				t.Errorf("refused requests have written %d keys in shard %d", keys, s)
			}
		}
		if warnings := strings.Join(c.nodes[3].warnings(), "\n"); !strings.Contains(warnings, "has refused work for overloaded groups (3)") {
			t.Errorf("status warns of %q", warnings)
		}
		if refusals := c.counters()["admission_refusals_total"]; refusals < float64(len(waysOfAccess)) {
			t.Errorf("the metric counts %v refusals", refusals)
		}

		relieve()
		<-time.After(2 * time.Second)
		for way, access := range waysOfAccess {
			if refused[way].done.Load() == 0 {
				t.Errorf("%s does not recover", access.name)
			}
		}
	})
}

func TestOverloadedCacheDoesNotLimitOtherScripts(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 2, 1, 1)
		leader, sender := c.nodes[0], c.nodes[1]
		c.setCache(0, 64<<20)
		defer c.overloadGate(leader, 1, overload.WritesToCache(0))()
		defer c.overloadGate(leader, 1, overload.Writes)()
		c.start(setByScript("1 key@1", 1, 1))
		<-time.After(2 * time.Second)
		if c.counters()["write_refusals_total/forwarded"] == 0 {
			t.Error("no script has come back")
		}
		if sender.router.Gates().Limits(1, overload.Forwards) {
			t.Error("the scripts of all databases are limited")
		}
	})
}

// Otherwise those of a full cache could fill that gate.
func TestScriptsOfACachePassTheGateOfForwards(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 2, 1, 1)
		sender := c.nodes[1]
		c.setCache(0, 64<<20)
		defer c.overloadGate(sender, 1, overload.Forwards)()
		ofCache, other := setByScript("1 key@1", 1, 1), setByScript("1 key@1", 1, 1)
		other.db = 1
		c.start(ofCache)
		c.start(other)
		<-time.After(time.Second)
		if ofCache.done.Load() == 0 || other.done.Load() > 0 {
			t.Errorf("%d scripts of the cache are done, and %d others", ofCache.done.Load(), other.done.Load())
		}
	})
}

// Otherwise each script would wait at the leader, come back, and be followed by its client's next.
func TestScriptsWaitAtTheirSenderWhileTheLeaderIsOverloaded(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		const clients = 300
		c := newVirtualCluster(t, 2, 1, 1)
		leader, sender := c.nodes[0], c.nodes[1]
		relieve := c.overloadGate(leader, 1, overload.Writes)
		w := c.start(setByScript("1 key:$client@1", clients, 1))
		<-time.After(2 * time.Second)
		if again := c.counters()["writes_total/forwarded"] - clients; again < 1 || again > clients/3 {
			t.Errorf("%v scripts have followed the %d that were handed back", again, clients)
		}

		relieve()
		<-time.After(3 * time.Second)
		if sender.router.Gates().Limits(1, overload.Forwards) || w.failed.Load() > 0 {
			t.Errorf("after the overload, scripts are still limited or %d have failed", w.failed.Load())
		}
	})
}

// A slow group hands scripts back too, until its limit has grown. It needs more of them under way, and not fewer.
func TestSlowGroupDoesNotLimitScripts(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 4, 1, 3)
		for _, follower := range c.nodes[1:3] {
			networkOf(t).streams.Delay(follower.cfg.Listen.Peer, 300*time.Millisecond)
		}
		w := c.start(setByScript("1 key:$client@1", 600, 3))
		<-time.After(2 * time.Second)
		if c.counters()["write_refusals_total/forwarded"] == 0 {
			t.Error("no script has come back")
		}
		if c.nodes[3].router.Gates().Limits(1, overload.Forwards) || w.failed.Load() > 0 {
			t.Errorf("scripts are limited, or %d have failed", w.failed.Load())
		}
	})
}

// setByScript has the clients of a node set keys with a script. keys begins with their number.
func setByScript(keys string, clients, node int) *workload {
	return &workload{
		operation: "EVAL $set " + keys,
		scripts:   map[string]string{"set": "for _, key in ipairs(KEYS) do redis.call('set', key, 1) end"},
		clients:   clients, nodes: []int{node}, pause: 100 * time.Millisecond,
	}
}
