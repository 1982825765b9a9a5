package peertest

import (
	"context"
	"fmt"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/migrate"
	"shardkv/migrate/driver"
	"shardkv/node/peers/host"
)

func config(num uint64) shard.Config {
	c := shard.Empty(Shards)
	for s := 0; num > 0 && s < Shards; s++ {
		gid := shard.GID(s%3 + 1)
		c.Num, c.Owners[s], c.Groups[gid] = 1, gid, shard.Group{Epoch: 1}
	}
	return c
}

// Leads says whether the node leads its Raft group.
func (n *Node) Leads() bool { return n.voters[0] == n.ID+".1" }

// View returns the state of the node's replica of its group.
func (n *Node) View() *machine.View {
	m := machine.New(machine.Config{GID: n.GID, Epoch: 1, Base: config(0)})
	m.Step(&sim.Rows{}, machine.EncodeConfigs(1, config(1)))
	return m.Publish()
}

// Raft returns the state of the node's replica in its Raft group.
func (n *Node) Raft() consensus.Status {
	s := consensus.Status{Term: 1, LeaderID: n.voters[0], Leading: n.Leads(), Ready: n.Leads(), Applied: 1}
	if n.cluster.formed.Load() {
		s.Applied++
	}
	for _, id := range n.voters {
		s.Servers = append(s.Servers, consensus.Server{ID: id, Voter: true})
	}
	return s
}

// local implements host.Local.
type local struct{ n *Node }

func (l local) Wall() int64        { return time.Now().UnixMilli() }
func (l local) Disk() group.Disk   { return group.Disk{} }
func (l local) Problems() []string { return nil }

func (l local) Offers() []host.Offer { return []host.Offer{{GID: l.n.GID, Server: l.n.ID + ".1"}} }

func (l local) Ctrler() (host.Ctrler, bool) { return ctrler{n: l.n}, l.n.GID == 0 }

func (l local) Group(gid shard.GID) (host.Group, bool) {
	return replica{n: l.n}, gid != 0 && gid == l.n.GID && l.n.cluster.formed.Load()
}

// replica has the methods of host.Group that commands which only look need.
type replica struct {
	host.Group
	n *Node
}

func (r replica) Epoch() uint64                                      { return 1 }
func (r replica) ServerID() string                                   { return r.n.ID + ".1" }
func (r replica) Raft() consensus.Status                             { return r.n.Raft() }
func (r replica) Published() (uint64, *machine.View, []migrate.Task) { return 2, r.n.View(), nil }
func (r replica) Count(shard.ID) group.Count                         { return group.Count{Keys: 1} }
func (r replica) Recount(context.Context)                            {}
func (r replica) Progress() map[shard.ID]driver.Progress             { return nil }
func (r replica) Pin() (string, uint64, error)                       { return "pin", 2, nil }

func (r replica) States() (n [migrate.Statuses]int) {
	n[migrate.Serving] = Shards / 3
	return n
}

func (r replica) Hashes(context.Context, string, uint64) (list []group.ShardHash, _ error) {
	for s := shard.ID(r.n.GID - 1); s < Shards; s += 3 {
		list = append(list, group.ShardHash{Shard: s, Status: migrate.Serving, Hash: "same"})
	}
	return list, nil
}

type ctrler struct {
	host.Ctrler
	n *Node
}

func (c ctrler) Status() consensus.Status                     { return c.n.Raft() }
func (c ctrler) NewestKnown() uint64                          { return c.Status().Applied - 1 }
func (c ctrler) Query(num uint64) (shard.Config, error)       { return config(num), nil }
func (c ctrler) Newest(context.Context) (shard.Config, error) { return config(c.NewestKnown()), nil }

// State knows the names of the groups' nodes once those have formed.
func (c ctrler) State() *placement.State {
	create := placement.CreateCluster{Cluster: placement.Cluster{
		ID: fmt.Sprintf("%032d", 1), Name: "prod", Shards: Shards, Placement: placement.Balanced, CtrlerReplicas: 3, GroupReplicas: 3,
	}}
	for id, n := range c.n.cluster.Nodes {
		if n.GID == 0 || c.NewestKnown() > 0 {
			create.Nodes = append(create.Nodes, placement.Node{ID: id, Name: "host-" + id})
		}
	}
	s, _ := placement.New().Step(&sim.Rows{}, create)
	return s
}
