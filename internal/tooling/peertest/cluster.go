// Package peertest gives tests a cluster in which every routing table is out of date.
package peertest

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/memnet"
	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/membership"
	"shardkv/node/peers"
)

// Shards is the number of shards. Shard s belongs to group s%3+1.
const Shards = 6

// Cluster is twelve nodes, "00" to "11", with real Peers and fake replicas. The first three
// hold the ctrler and each further three a group; the first of each three leads.
type Cluster struct {
	Nodes map[string]*Node
	// Ctx is the context of a command. Calls with any other hang until Resume.
	Ctx context.Context

	formed, held atomic.Bool
	unheard      atomic.Pointer[[]string]
}

// Node is one node.
type Node struct {
	ID    string
	GID   shard.GID
	Peers *peers.Peers
	Net   *transport.Transport

	cluster *Cluster
	voters  []string // the server ids of its Raft group
}

// Run calls f in a synctest bubble, just after the groups have formed and joined in config 1.
// No report, hint or config has reached any node since.
func Run(t *testing.T, f func(*testing.T, *Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c, net := &Cluster{Nodes: map[string]*Node{}}, memnet.New()
		c.unheard.Store(new([]string))
		for i := range 12 {
			n := &Node{ID: fmt.Sprintf("%02d", i), GID: shard.GID(i / 3), cluster: c}
			for k := range 3 {
				n.voters = append(n.voters, fmt.Sprintf("%02d.1", i-i%3+k))
			}
			c.Nodes[n.ID] = n
		}
		for _, n := range c.Nodes {
			n.open(t, net)
		}
		<-time.After(3 * time.Second)
		synctest.Wait()
		c.held.Store(true)
		c.formed.Store(true)
		<-time.After(300 * time.Millisecond) // Each node looks at its own replicas.
		ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), command{}, true), time.Minute)
		defer cancel()
		c.Ctx = ctx
		f(t, c)
	})
}

// Resume lets polls and hints through again.
func (c *Cluster) Resume() { c.held.Store(false) }

// Unheard takes these nodes out of everybody's gossip, and puts all others in.
func (c *Cluster) Unheard(ids ...string) {
	c.unheard.Store(&ids)
	for _, n := range c.Nodes {
		n.Peers.Wake()
	}
	<-time.After(200 * time.Millisecond)
}

func (c *Cluster) members() (list []membership.Member) {
	for id, n := range c.Nodes {
		m := membership.Member{Name: "host-" + id, Node: id, Alive: true, Peer: id, Ctrler: n.GID == 0}
		if n.GID != 0 {
			m.Groups = []shard.GID{n.GID}
		}
		if !slices.Contains(*c.unheard.Load(), id) {
			list = append(list, m)
		}
	}
	return list
}

func (n *Node) open(t *testing.T, net *memnet.Network) {
	var err error
	n.Net, err = transport.Open(t.Context(), transport.Config{
		Version: version.Latest,
		Listen:  n.ID, Net: net.Host(n.ID), Resolve: func(node string) (string, error) { return node, nil },
		Identity: func() transport.Identity { return transport.Identity{Node: n.ID, Name: "prod", Shards: Shards} },
	})
	if err == nil {
		n.Peers, err = peers.Open(peers.Config{
			Self: n.ID, Name: "host-" + n.ID, Shards: Shards, Net: gate{n.Net, n.cluster}, Members: n.cluster.members, Local: local{n},
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		n.Net.Close()
		n.Peers.Close()
	})
}

type command struct{}

// gate holds back the calls that no command has made.
type gate struct {
	*transport.Transport
	cluster *Cluster
}

func (g gate) pass(ctx context.Context) error {
	if g.cluster.held.Load() && ctx.Value(command{}) == nil {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (g gate) Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error) {
	if err := g.pass(ctx); err != nil {
		return nil, err
	}
	return g.Transport.Ask(ctx, node, k, req)
}

func (g gate) Call(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error) {
	if err := g.pass(ctx); err != nil {
		return nil, err
	}
	return g.Transport.Call(ctx, node, k, req)
}
