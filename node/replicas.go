package node

import (
	"context"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/migrate/driver"
	"shardkv/node/local/datadir"
	"shardkv/node/local/supervisor"
	"shardkv/store"
)

// openSupervisor prepares the replicas' directories; the replicas open after start.
func (n *Node) openSupervisor(context.Context) (err error) {
	n.replicas, err = supervisor.New(supervisor.Config{
		Name: n.cfg.Name, Shards: n.cfg.Cluster.Shards, Roles: n.cfg.Roles, Dir: n.dir, Disk: n.disk, Log: n.log,
		SlowDisk:  func(node string) bool { return n.slowDisk.Slow(node) },
		OpenGroup: n.openGroup, OpenCtrler: n.openCtrler, CtrlerChanged: n.followCtrler,
		Master: func() string { return n.sentinel.Serving() },
	})
	return err
}

func (n *Node) openGroup(ctx context.Context, dir *datadir.Replica) (*group.Group, error) {
	base, err := dir.Base()
	if err != nil {
		return nil, err
	}
	force, err := dir.Force()
	if err != nil {
		return nil, err
	}
	gid, id := dir.GID, dir.ID()
	c := group.Config{
		Machine:  machine.Config{GID: gid, Epoch: id.Epoch, Base: base},
		ServerID: id.ServerID, Founders: id.Founders, Dir: dir.Path, Voters: n.admin.Voters(gid),
		Consensus: consensus.Config{
			Streams: n.trans.Raft(uint32(gid), id.StreamEpoch(), id.ServerID), Terms: n.terms(gid), Force: force,
			Bounds: consensus.Bounds{CacheBytes: n.cfg.Memory.LogCache},
		},
		Wall: n.steady.Now, HostClock: n.clocks, Disk: n.disk.State, Version: n.trans.Version, QueueBytes: n.cfg.Memory.Batches, Log: n.logOf(gid),
		Store: store.Config{
			ReserveBytes: datadir.StoreReserve, MemTableBytes: n.cfg.Memory.Memtable, MemTables: n.shared.Memtables, Cache: n.blocks,
			Compress: func() bool { return n.cfg.Storage.Compression },
		},
		Shared:  n.shared,
		Compare: group.Compare{Every: n.cfg.Groups.CompareInterval, Throttle: &n.compareReads},
		Peers:   n.peers, Configs: n.peers, Donors: n.peers, Latencies: n.peers.Latencies,
		Goal:     func() reconcile.Goal { return n.admin.Goal(gid) },
		PullRate: func() int64 { return n.reloaded.Load().applied.Migration.PullRate },
		Pulls:    driver.Settings{Pulls: n.cfg.Migration.ParallelPulls},
	}
	c.Signal = func(hashes []uint64, moved bool) { n.tickets.Signal(gid, hashes, moved) }
	c.Awaited = func(hash uint64) bool { return n.tickets.Awaited(gid, hash) }
	c.Upkeep = n.upkeep.Add
	c.Deliver = n.deliverToFeed
	c.Confirmed = n.isConfirmed
	c.NewKeys = n.notify.NewKeys
	n.metrics.Group(&c, n.peers.Wake)
	n.timeAppends(&c.Consensus.Metrics)
	return group.Open(ctx, c)
}

func (n *Node) openCtrler(ctx context.Context, dir *datadir.Replica) (*ctrler.Replica, error) {
	force, err := dir.Force()
	if err != nil {
		return nil, err
	}
	id, k := dir.ID().ServerID, n.cfg.Cluster
	c := ctrler.Config{
		Node: n.dir.Node(), ID: id, Dir: dir.Path, World: ctrlerWorld{n}, Order: n.peers.Repair,
		Setup: placement.Cluster{
			Name: k.Name, Shards: k.Shards, Placement: k.Placement, CtrlerReplicas: k.CtrlerReplicas, GroupReplicas: k.GroupReplicas,
			Families: n.cfg.Families(),
		},
		Streams: n.trans.Raft(0, dir.ID().StreamEpoch(), id), Force: force, Terms: n.terms(0), Log: n.logOf(0),
		Version: n.trans.Version, Forming: n.upgrade.Bootstrap,
		Goal: func() reconcile.Goal { return n.admin.Goal(0) }, NewCounts: n.admin.NewCounts,
	}
	n.metrics.Ctrler(&c, n.peers.Wake)
	n.timeAppends(&c.Metrics)
	return ctrler.Open(ctx, c)
}

// terms asks the servers of a Raft group for their terms.
func (n *Node) terms(gid shard.GID) func(context.Context, string) (uint64, error) {
	return func(ctx context.Context, server string) (uint64, error) { return n.peers.Term(ctx, gid, server) }
}
