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
	"shardkv/node/router/admission"
)

// overload fills a group's gates on all nodes with work that never ends, though the group answers, until relieve is called.
func (c *virtualCluster) overload(gid shard.GID) (relieve func()) {
	var tickets []*admission.Ticket
	var messages []admission.Timing
	for _, n := range c.nodes {
		tickets = append(tickets, c.fillGate(n, gid, admission.Reads)...)
		tickets = append(tickets, c.fillGate(n, gid, admission.Writes)...)
		tickets = append(tickets, c.fillGate(n, gid, admission.Forwards)...)
		messages = append(messages, n.router.Admission().Time(gid, admission.Forwards, time.Time{}))
		messages = append(messages, n.router.Admission().Time(gid, admission.Queries, time.Time{}))
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	go func() {
		for wake.Sleep(ctx, time.Second) {
			for _, n := range c.nodes {
				n.router.Admission().Time(gid, admission.Queries, time.Time{}).End(true)
				n.router.Admission().Time(gid, admission.Forwards, time.Time{}).End(true)
			}
		}
	}()
	return func() {
		cancel()
		for _, ticket := range tickets {
			ticket.Leave()
		}
		for _, message := range messages {
			message.End(false)
		}
	}
}

// fillGate takes all of a gate's room, also that for light requests, which needs a heavy waiter to overtake.
func (c *virtualCluster) fillGate(n *Node, gid shard.GID, class admission.Class) []*admission.Ticket {
	gates := n.router.Admission()
	var heavy, waiting, light admission.Ticket
	heavy.Add(gid, class, 1<<30)
	waiting.Add(gid, class, 1<<30)
	light.Add(gid, class, 1<<20)
	gates.Enter(c.t.Context(), &heavy)
	ctx, hangUp := context.WithCancel(c.t.Context())
	defer hangUp()
	go gates.Enter(ctx, &waiting)
	<-time.After(time.Millisecond)
	if !gates.TryEnter(&light) {
		c.t.Fatal("a light request has not overtaken a heavy one")
	}
	return []*admission.Ticket{&heavy, &light}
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

// overloadGate is like overload for one gate of one node, which also counts its group as overloaded.
func (c *virtualCluster) overloadGate(n *Node, gid shard.GID, class admission.Class) (relieve func()) {
	tickets := c.fillGate(n, gid, class)
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for wake.Sleep(ctx, 10*time.Millisecond) {
			tickets[0].NoteDelay(time.Second)
			n.router.Admission().Time(gid, class, time.Time{}).End(true)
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

func TestOverloadedCacheDoesNotLimitOtherScripts(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 2, 1, 1)
		leader, sender := c.nodes[0], c.nodes[1]
		c.setCache(0, 64<<20)
		defer c.overloadGate(leader, 1, admission.WritesToCache(0))()
		defer c.overloadGate(leader, 1, admission.Writes)()
		c.start(setByScript("1 key@1", 1, 1))
		<-time.After(2 * time.Second)
		if c.counters()["write_refusals_total/forwarded"] == 0 {
			t.Error("no script has come back")
		}
		if sender.router.Admission().LimitsForwards(1) {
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
		defer c.overloadGate(sender, 1, admission.Forwards)()
		sender.router.Admission().NoteHandBack(1)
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
		relieve := c.overloadGate(leader, 1, admission.Writes)
		w := c.start(setByScript("1 key:$client@1", clients, 1))
		<-time.After(2 * time.Second)
		if again := c.counters()["writes_total/forwarded"] - clients; again < 1 || again > clients/3 {
			t.Errorf("%v scripts have followed the %d that were handed back", again, clients)
		}

		relieve()
		<-time.After(3 * time.Second)
		if sender.router.Admission().LimitsForwards(1) || w.failed.Load() > 0 {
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
		if c.nodes[3].router.Admission().LimitsForwards(1) || w.failed.Load() > 0 {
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
