package admin

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/base/durable"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/local/datadir"
	"shardkv/node/peers/peercall"
	"shardkv/node/peers/topology"
)

var usageCall = peercall.New(transport.KindUsage, peercall.Empty, peercall.JSON[usage]())

// usage is what a node tells of its disk. It changes too often to be part of a report.
type usage struct {
	Used, Free int64               // bytes of the data directory's file system; 0 if unknown
	Stored     map[shard.GID]int64 // bytes on disk, of the groups that are copying a replica
	Rate       amount              // bytes a second by which the plan shrinks; from the ctrler's leader
}

// Usage exchanges how full the nodes' disks are, and how fast data is copied.
type Usage struct {
	net              peercall.Network
	shards, replicas *meter
}

// NewUsage has the node that owns dir answer the others.
func NewUsage(dir *datadir.Dir, net peercall.Network, table func() *topology.Table) Usage {
	u := Usage{peercall.WithLoopback(dir.Node(), net), new(meter), new(meter)}
	usageCall.Handle(u.net, func(context.Context, string, peercall.None) (own usage, err error) {
		own.Rate = u.rate(time.Now())
		own.Stored = map[shard.GID]int64{}
		t := table()
		for gid := range t.Holders {
			if leader, led := leaderOf(t, gid); led && hasNonVoter(leader.Servers) {
				own.Stored[gid] = dir.Replica(gid).StoredBytes()
			}
		}
		own.Used, own.Free, err = durable.Usage(dir.Path())
		return own, err
	})
	return u
}

func (u Usage) rate(now time.Time) amount { return amount{u.shards.rate(now), u.replicas.rate(now)} }

func hasNonVoter(servers []consensus.Server) bool {
	return slices.ContainsFunc(servers, func(s consensus.Server) bool { return !s.Voter })
}

// gatherUsage returns the answers by node id.
func (a *Service) gatherUsage(ctx context.Context) map[string]usage {
	return askNodes(ctx, a.peers.Table(), func(ctx context.Context, node string) (usage, error) {
		return usageCall.Ask(ctx, a.usage.net, node, peercall.None{})
	})
}
