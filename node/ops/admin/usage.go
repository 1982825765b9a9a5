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
)

var usageCall = peercall.New(transport.KindUsage, peercall.Empty, peercall.JSON[usage]())

// usage is what a node tells of its disk. It changes too often to be part of a report.
type usage struct {
	Used, Free int64               // bytes of the data directory's file system; 0 if unknown
	Stored     map[shard.GID]int64 // bytes on disk, of the groups that are copying a replica
	Rate       amount              // bytes a second by which the plan shrinks; from the ctrler's leader
}

// ServeUsage tells the other nodes how full the disk of dir is, and how fast data is copied.
func (a *Service) ServeUsage(dir *datadir.Dir) {
	usageCall.Handle(a.net, func(context.Context, string, peercall.None) (own usage, err error) {
		own.Rate = a.copyRate(time.Now())
		own.Stored = map[shard.GID]int64{}
		t := a.peers.Table()
		for gid := range t.Holders {
			if leader, led := leaderOf(t, gid); led && hasNonVoter(leader.Servers) {
				own.Stored[gid] = dir.Replica(gid).StoredBytes()
			}
		}
		own.Used, own.Free, err = durable.Usage(dir.Path())
		return own, err
	})
}

func (a *Service) copyRate(now time.Time) amount {
	return amount{a.shardMeter.rate(now), a.replicaMeter.rate(now)}
}

func hasNonVoter(servers []consensus.Server) bool {
	return slices.ContainsFunc(servers, func(s consensus.Server) bool { return !s.Voter })
}
