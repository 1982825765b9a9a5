package node

import (
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/membership"
	"shardkv/node/api"
)

// threeNodes starts a cluster of one group.
func threeNodes(t testing.TB) (o DevOptions, nodes []*Node) {
	o = DevOptions{Nodes: 3, Groups: 1, Replicas: 3, Shards: 16, ClientPort: devPort(t)}
	dir := t.TempDir()
	t.Cleanup(func() {
		if err := closeAll(nodes); err != nil {
			t.Error(err)
		}
	})
	for i := range o.Nodes {
		n, err := openNode(t, o.node(i, dir), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, n)
	}
	return o, nodes
}

// If this fails, a node of an older cluster that comes up while a new one is being
// formed is believed about its id, and all who formed the new one end over that, at
// every start.
func TestStrayWhileForming(t *testing.T) {
	t.Parallel()
	o, nodes := threeNodes(t)
	await(t, "bootstrap", func() bool {
		for _, n := range nodes {
			if c := n.replicas.Ctrler(); c != nil && c.Formed() {
				return true
			}
		}
		return false
	})
	stray, err := membership.Open(t.Context(), membership.Config{
		Self: membership.Member{
			Name: "stray", Node: strings.Repeat("e", 32), Cluster: "older", Shards: o.Shards, Placement: placement.Balanced,
			CtrlerReplicas: 3, Client: "127.0.0.1:1", Peer: "127.0.0.1:1", HTTP: "127.0.0.1:1",
		},
		ClusterName: "dev", Bind: "127.0.0.1:0", Join: []string{o.addr(0, 2), o.addr(1, 2), o.addr(2, 2)},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer stray.Close()
	for _, n := range nodes {
		await(t, "cluster", func() bool { return n.dir.Cluster().ID != "" })
		if id := n.dir.Cluster().ID; id == "older" {
			t.Errorf("%s takes the cluster of a stray node for its own", n.cfg.Name)
		}
	}
}

// If this fails, a node whose leave came to nothing can neither try again nor go on:
// it offers its replicas to nobody, and one that failed meanwhile stays down.
func TestLeaveThatFails(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		_, nodes := threeNodes(t)
		await(t, "service", func() bool { return nodes[0].allServing(t.Context()) })
		n := nodes[0]
		await(t, "leader", func() bool {
			i := slices.IndexFunc(nodes, func(other *Node) bool {
				g := other.replicas.Group(1)
				return g != nil && g.Raft().Leading
			})
			if i >= 0 {
				n = nodes[i]
			}
			return i >= 0
		})
		n.leaving.Store(true)
		written := make(chan error)
		n.disk.ProbeWrite = func(string) error { return <-written }
		n.disk.Probe(n.replicas.Group(1).DiskHangs) // ends a leader
		await(t, "failure", func() bool { return n.replicas.Group(1) == nil })
		close(written)
		await(t, "replica", func() bool { return n.replicas.Group(1) != nil })
		n.leaving.Store(false)
		await(t, "service", func() bool { return nodes[0].allServing(t.Context()) })

		block := n.dir.Path("node.json.tmp") // root writes where it may not
		if err := os.Mkdir(block, 0o750); err != nil {
			t.Fatal(err)
		}
		if _, err := (cluster{n.admin, n}).Leave(t.Context()); err == nil || !strings.Contains(err.Error(), "try again") {
			t.Fatalf("left, and could not write that down: %v", err)
		}
		if err := os.Remove(block); err != nil {
			t.Fatal(err)
		}
		await(t, "leave", func() bool {
			_, err := cluster{n.admin, n}.Leave(t.Context())
			return err == nil
		})
	})
}

// If this fails, whoever asks a node that started after another one died does not
// see that one among the members.
func TestMemberThatDiedBefore(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		_, nodes := threeNodes(t)
		await(t, "service", func() bool { return nodes[0].allServing(t.Context()) })
		dead := nodes[2]
		alive := func() bool {
			return slices.ContainsFunc(nodes[1].members(), func(m membership.Member) bool { return m.Node == dead.dir.Node() && m.Alive })
		}
		await(t, "news of its life", alive)
		for _, n := range []*Node{dead, nodes[0]} {
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
		}
		await(t, "news of the death", func() bool { return !alive() })
		n, err := openNode(t, nodes[0].cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		nodes[0] = n
		await(t, "members", func() bool {
			members := n.admin.Status(t.Context()).Members
			return len(members) == 3 && slices.ContainsFunc(members, func(m api.Member) bool {
				return m.Node == dead.cfg.Name && m.ID == dead.dir.Node() && !m.Alive && m.Ctrler && slices.Equal(m.Groups, []uint32{1})
			})
		})
	})
}

// If this fails, a member that came back with another gossip key refuses all its
// clients without naming who does not answer it, and status on the other nodes, which
// it still answers, says all is well.
func TestMemberWithAnotherGossipKey(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		o, nodes := threeNodes(t)
		await(t, "service", func() bool { return nodes[0].allServing(t.Context()) })
		c := nodes[2].cfg
		if err := nodes[2].Close(); err != nil {
			t.Fatal(err)
		}
		c.Gossip.Key = "0123456789abcdef"
		n, err := openNode(t, c, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		nodes[2] = n
		await(t, "problem", func() bool {
			return strings.Contains(strings.Join(nodes[0].admin.Status(t.Context()).Problems, "\n"), c.Name+" hears no other node by gossip")
		})
		nodes[0].replicas.StepDown()
		nodes[1].replicas.StepDown() // the next leader tells every node that it can reach
		await(t, "reason", func() bool {
			n.replicas.StepDown() // that was not to be it
			err := n.ready()
			return err != nil && strings.HasSuffix(err.Error(), "no answer from "+o.addr(0, 2)+", "+o.addr(1, 2))
		})
	})
}
