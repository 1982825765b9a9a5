//go:build e2e

package e2e

import (
	"io"
	"strings"
	"testing"

	"shardkv/internal/adminapi"
	"shardkv/internal/tooling/harness"
)

func holdChannel(t *testing.T, n *harness.Node) session {
	return openSession(t, n).want("SUBSCRIBE lock", "*3")
}

func (s session) awaitEnd() {
	s.t.Helper()
	_, err := io.Copy(io.Discard, s.replies)
	must(s.t, err)
}

// wantNoSubscriber makes one attempt, which cannot outlast the wait for a silent node.
func wantNoSubscriber(t *testing.T, n *harness.Node) {
	t.Helper()
	openSession(t, n).want("PUBSUB CHANNELS", "*0")
}

func TestSubscribersOfAPausedNode(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, g := threeAndGateway(t)
	victim := c.Nodes[2]
	holder := holdChannel(t, victim)
	awaitReplyWith(t, g, "[lock 1]", "PUBSUB", "NUMSUB", "lock")
	must(t, victim.Pause())
	asker := openSession(t, g).want("PUBSUB NUMSUB lock", "-TRYAGAIN")
	must(t, victim.Resume())
	awaitReplyWith(t, g, "[lock 1]", "PUBSUB", "NUMSUB", "lock")

	must(t, victim.Pause())
	for _, line := range []string{"CLIENT LIST TYPE pubsub", "CLIENT KILL ID 1", "CLIENT UNBLOCK 1", "ACL LOG RESET"} {
		asker.want(line, "-TRYAGAIN")
	}
	must(t, g.Kill()) // Gossip does not tell its next process of the paused node.
	must(t, g.Start())
	awaitReplyWith(t, g, "PONG", "PING")
	openSession(t, g).want("PUBSUB NUMPAT", "-TRYAGAIN")
	awaitReplyWith(t, c.Nodes[0], "[lock 0]", "PUBSUB", "NUMSUB", "lock")
	must(t, victim.Resume())
	holder.awaitEnd()
}

func TestSubscribersOfANodeWithoutAQuorum(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1)
	a := c.Nodes[0]
	holder := holdChannel(t, a)
	must(t, c.Nodes[1].Pause())
	must(t, c.Nodes[2].Pause())
	holder.awaitEnd()
	openSession(t, a).want("SENTINEL CKQUORUM mymaster", "-NOQUORUM 1 usable").want("PUBSUB NUMSUB lock", "-TRYAGAIN")
}

func TestNobodyWaitsForAStoppedOrDrainedNode(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 3, GroupReplicas: 3, RebalanceAfter: "1s", MaxGroups: 2, TLS: true}, harness.Automatic(4)...)
	must(t, c.Start())
	awaitRest(t, c)
	a, d := c.Nodes[0], c.Nodes[3]
	holdChannel(t, d)
	_, err := d.Stop()
	must(t, err)
	wantNoSubscriber(t, a)

	must(t, d.Start())
	awaitRest(t, c)
	holdChannel(t, d)
	openSession(t, a).want("PUBSUB CHANNELS", "*1")
	cli(t, a, 0, "node", "drain", d.Name, "--wait")
	_, err = d.ExitCode()
	must(t, err)
	wantNoSubscriber(t, a)
}

func TestRestartedNodeDoesNotWaitForALongDeadOne(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, g := threeAndGateway(t)
	must(t, c.Nodes[2].Kill())
	for _, n := range c.Nodes[:2] {
		awaitReplyWith(t, n, "[lock 0]", "PUBSUB", "NUMSUB", "lock")
	}
	must(t, g.Kill())
	must(t, g.Start())
	awaitReplyWith(t, g, "OK", "SET", "key", "value")
	wantNoSubscriber(t, g)
}

func TestMonitorAndCacheListTellOfASilentNode(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, g := threeAndGateway(t)
	cache := setCache(t, c.Nodes[0], 1, 1<<20)
	cache.await(func(f adminapi.Cache) bool { return f.SilentNodes == 0 })
	monitor := openSession(t, c.Nodes[0]).want("MONITOR", "+OK")
	must(t, g.Kill())
	if line, err := monitor.replies.ReadString('\n'); !strings.Contains(line, "a node does not answer") {
		t.Errorf("the monitor got %q, %v", line, err)
	}
	if out, _, _ := c.Nodes[0].CLI(formBound, "cache", "list"); !strings.Contains(out, "Hits and misses lack") {
		t.Errorf("cache list prints:\n%s", out)
	}
}
