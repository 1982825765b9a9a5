package node

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/migrate/driver"
	"shardkv/node/api"
	"shardkv/store"
)

// handOverBound is how long a closing node waits for other leaders.
const handOverBound = 3 * time.Second

// openGroup opens a replica whose group exists.
func (n *Node) openGroup(ctx context.Context, r *replica) (*group.Group, error) {
	base, err := r.base()
	if err != nil {
		return nil, err
	}
	server, epoch := r.offer()
	opening, cancel := context.WithTimeout(ctx, openBound)
	defer cancel()
	return group.Open(opening, group.Config{
		Machine:  machine.Config{GID: r.gid, Epoch: epoch, Base: base},
		ServerID: server, Founders: r.founders(), Dir: r.dir, Voters: n.voters(r.gid),
		Consensus: consensus.Config{
			Streams: n.trans.Raft(uint32(r.gid), epoch, server), Terms: n.terms(r.gid), Metrics: n.stats.raft(r.gid, n.peers.Wake),
			Bounds: consensus.Bounds{CacheBytes: n.cfg.Memory.LogCache},
		},
		Wall: n.clock.Now, Disk: n.disk.Disk, Refused: n.stats.refusals(r.gid), Log: n.logOf(r.gid),
		Scrubbed: n.stats.scrubs.WithLabelValues(label(r.gid)).Inc,
		Retried:  n.stats.retries(r.gid), Copied: n.stats.copies(r.gid),
		Store:   store.Config{ReserveBytes: storeReserve, MemTableBytes: n.cfg.Memory.Memtable, Spilled: n.stats.spills(r.gid)},
		Compare: n.stats.compare(r.gid, n.cfg.Groups.CompareInterval),
		Peers:   n.peers, Configs: n.peers, Donors: n.peers, Latencies: n.peers.Latencies,
		Pulls:  driver.Settings{BytesPerSecond: n.cfg.Migration.PullRate, Pulls: n.cfg.Migration.ParallelPulls},
		Pulled: n.stats.driver(r.gid), QueueBytes: n.cfg.Memory.Batches, Version: n.trans.Version,
	})
}

// terms asks the servers of a Raft group for their terms.
func (n *Node) terms(gid shard.GID) func(context.Context, string) (uint64, error) {
	return func(ctx context.Context, server string) (uint64, error) { return n.peers.Term(ctx, gid, server) }
}

// voters is the wanted number of voters of a Raft group, 0 being the ctrler: the
// cluster's, which this node's file may not know.
func (n *Node) voters(gid shard.GID) int {
	k := n.peers.Registry().Cluster
	if gid == 0 {
		return cmp.Or(k.CtrlerReplicas, n.cfg.Cluster.CtrlerReplicas)
	}
	return cmp.Or(k.GroupReplicas, n.cfg.Cluster.GroupReplicas)
}

// record looks a group up in the ctrler's registry, as far as it is known here.
func (n *Node) record(ctx context.Context, gid shard.GID) (record, bool) {
	g, ok := n.peers.Registry().Groups[gid]
	if !ok {
		return record{}, false
	}
	base := shard.Empty(n.cfg.Cluster.Shards)
	if g.Base > 0 {
		ctx, cancel := context.WithTimeout(ctx, replicaEvery)
		defer cancel()
		var err error
		if base, err = n.peers.ConfigOf(ctx, g.Base); err != nil {
			return record{}, false
		}
	}
	return record{g.Epoch, g.Servers, base}, true
}

// othersHave says whether another node leads the group, so that what is lost
// here can be had from there.
func (n *Node) othersHave(gid shard.GID) bool {
	leader, _ := n.peers.Leader(gid)
	return leader != "" && leader != n.id.self.ID
}

// handOver gives every leadership of this node to another voter.
func (n *Node) handOver() {
	ctx, cancel := context.WithTimeout(context.Background(), handOverBound)
	defer cancel()
	var wg sync.WaitGroup
	transfer := func(what string, st consensus.Status, fn func(context.Context) error) {
		if !st.Leading || len(st.Servers) < 2 {
			return
		}
		wg.Go(func() {
			if err := fn(ctx); err != nil && !errors.Is(err, consensus.ErrNotLeader) {
				n.log.Warn("leadership not handed over", "of", what, "reason", err)
			}
		})
	}
	for _, r := range n.replicas {
		if g := r.running(); g != nil {
			transfer(api.GroupName(r.gid), g.Raft(), g.Transfer)
		}
	}
	if c := n.ctrl.Load(); c != nil {
		transfer("ctrler", c.Status(), c.Transfer)
	}
	wg.Wait()
}
