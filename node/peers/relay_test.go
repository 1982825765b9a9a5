package peers

import (
	"context"
	"fmt"
	"reflect"
	"testing"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/transport"
	"shardkv/node/peers/rpc"
)

// silentAfter is how long a node that sends no report still counts as answering.
const silentAfter = 2500 * time.Millisecond

// countingNet counts a node's Asks and the bytes of their answers.
type countingNet struct {
	rpc.Network
	n *testNode
}

func (c countingNet) Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error) {
	if k == transport.KindRelay && c.n.r.noRelay.Load() {
		k = 255
	}
	reply, err := c.Network.Ask(ctx, node, k, req)
	c.n.asks.Add(1)
	c.n.received.Add(int64(len(reply)))
	return reply, err
}

// inLargeCluster runs f on the nodes 00, 01, … with a group on each three, led by
// the first of them. The ctrler is on the nodes of group 1.
func inLargeCluster(t *testing.T, size int, f func(*testing.T, *rig)) {
	var ids []string
	for i := range size {
		ids = append(ids, fmt.Sprintf("%02d", i))
	}
	inBubble(t, func(t *testing.T, r *rig) {
		for i, id := range ids {
			n := r.nodes[id]
			status := consensus.Status{Term: 1, LeaderID: server(ids[i-i%3]), Leading: i%3 == 0, Ready: i%3 == 0}
			n.host(shard.GID(i/3+1)).set(status, nil)
			if i < 3 {
				n.mu.Lock()
				n.ctrl = &fakeCtrler{status: status}
				n.mu.Unlock()
			}
		}
		<-time.After(5 * time.Second)
		f(t, r)
	}, ids...)
}

// keepsAnswering checks for ten seconds that n never takes the other node for silent.
func keepsAnswering(t *testing.T, n *testNode, other string) {
	t.Helper()
	for i := range 200 {
		if <-time.After(50 * time.Millisecond); !n.Table().Nodes[other].Answers {
			t.Errorf("%s takes %s for silent after %d ms", n.id, other, 50*i)
			return
		}
	}
}

func TestIdlePollsPerNodeDoNotGrow(t *testing.T) {
	for size, want := range testsize.Pick(map[int]int64{6: 5, 12: 4}, map[int]int64{6: 5, 12: 4, 24: 4}) {
		inLargeCluster(t, size, func(t *testing.T, r *rig) {
			<-time.After(111 * time.Millisecond) // between two rounds
			n, relay := r.nodes["04"], r.nodes["00"]
			n.asks.Store(0)
			n.received.Store(0)
			relay.asks.Store(0)
			keepsAnswering(t, n, "01")
			if own, relays := n.asks.Load(), relay.asks.Load(); own != 10*want || relays != int64(10*(size-1)) {
				t.Errorf("%d nodes: %d calls in 10 s, want %d; %d by the relay", size, own, 10*want, relays)
			}
			if got := n.received.Load() / 10; got > int64(600+10*size) {
				t.Errorf("%d nodes: %d bytes a second", size, got)
			}
			if got := len(n.Table().Holders); got != size/3+1 {
				t.Errorf("%d nodes: replicas of %d Raft groups are known", size, got)
			}
		})
	}
}

func TestWakeUpsAreCoalesced(t *testing.T) {
	inLargeCluster(t, 24, func(t *testing.T, r *rig) {
		relay := r.nodes["00"]
		relay.asks.Store(0)
		for range 100 {
			relay.Wake()
			<-time.After(10 * time.Millisecond)
		}
		if rounds := relay.asks.Load() / 23; rounds < 4 || rounds > 7 {
			t.Errorf("%d rounds in a second", rounds)
		}
	})
}

func TestRelayedReportsStayCurrent(t *testing.T) {
	inLargeCluster(t, 12, func(t *testing.T, r *rig) {
		n, far := r.nodes["04"], r.nodes["10"]
		r.net.Cut("10", "04") // No hint arrives.
		r.nodes["00"].wall.Store(-500)
		far.wall.Store(7000)
		for applied := range uint64(2) { // The second change is one of counters alone.
			far.groups[4].set(consensus.Status{Term: 2, Leading: true, Ready: true, Applied: applied, Commit: 9}, nil)
			<-time.After(silentAfter)
			got, want := n.Table().Nodes["10"], far.poller.Own.Report().Replicas
			if leader, _ := n.Leader(4); leader != "10" || got.Offset != 7000 || !reflect.DeepEqual(got.Report.Replicas, want) {
				t.Errorf("leader %q, node %+v; want replicas %+v", leader, got, want)
			}
		}
		far.close()
		<-time.After(silentAfter + time.Second)
		if n.Table().Nodes["10"].Answers {
			t.Error("a stopped node still answers")
		}
	})
}

// If this fails, CLUSTER SLOTS and INFO know a leader and none of its replicas.
func TestNewLeaderIsPolledAtOnce(t *testing.T) {
	inLargeCluster(t, 12, func(t *testing.T, r *rig) {
		n, far := r.nodes["04"], r.nodes["10"]
		far.host(9).set(leading("10", 1), nil)
		far.Wake()
		<-time.After(50 * time.Millisecond)
		if leader, _ := n.Leader(9); leader != "10" || len(n.Replicas(9)) != 1 {
			t.Errorf("leader %q, replicas %v", leader, n.Replicas(9))
		}
	})
}

// If this fails, PUBLISH and commands leave out a node that gossip has announced.
func TestNewcomerIsInTheTableAtOnce(t *testing.T) {
	inLargeCluster(t, 24, func(t *testing.T, r *rig) {
		n := r.nodes["04"]
		n.asks.Store(0)
		until(t, "a round, after which the next is 160 ms away", func() bool { return n.asks.Swap(0) > 0 })
		r.open("new", "")
		n.Wake()
		if <-time.After(50 * time.Millisecond); n.Table().Nodes["new"].Node == "" {
			t.Error("it is not there")
		}
	})
}

func TestLostRelayHidesNoNode(t *testing.T) {
	for name, lose := range map[string]func(*rig){
		"stopped":     func(r *rig) { r.nodes["00"].close() },
		"cut off":     func(r *rig) { r.net.Cut("04", "00") },
		"no ctrler":   func(r *rig) { r.nodes["00"].close(); r.nodes["01"].close(); r.nodes["02"].close() },
		"partial":     func(r *rig) { r.net.Cut("00", "10") },
		"old release": func(r *rig) { r.noRelay.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			inLargeCluster(t, testsize.Pick(12, 18), func(t *testing.T, r *rig) {
				lose(r)
				keepsAnswering(t, r.nodes["04"], "10")
			})
		})
	}
}

// If this fails, a large cluster that is overloaded stays so.
func TestFailedPollsSlowDown(t *testing.T) {
	healed := testsize.Pick("15", "30")
	// Even the small cluster loses more than the 8 nodes that may be polled in a second.
	inLargeCluster(t, testsize.Pick(18, 36), func(t *testing.T, r *rig) {
		n := r.nodes["04"]
		r.mu.Lock()
		for id := range r.nodes {
			if r.dead[id] = id > "05"; r.dead[id] {
				r.net.Cut("04", id)
			}
		}
		r.mu.Unlock()
		<-time.After(10 * time.Second)
		n.asks.Store(0)
		<-time.After(10 * time.Second)
		if got := n.asks.Load(); got > 10*(4+8)+1 {
			t.Errorf("%d calls in 10 s", got)
		}
		r.net.Heal("04", healed)
		<-time.After(10 * time.Second)
		keepsAnswering(t, n, healed)
	})
}

func TestFailedCallOverridesRelay(t *testing.T) {
	inLargeCluster(t, 12, func(t *testing.T, r *rig) {
		n := r.nodes["04"]
		r.net.Cut("04", "09")
		n.NotLeader(4, "09", "")
		until(t, "that it is deaf", func() bool { return n.Table().Nodes["09"].Deaf() })
		r.net.Heal("04", "09")
		until(t, "an answer", func() bool { return n.Table().Nodes["09"].Answers && n.Table().Leaders[4] == "09" })
	})
}
