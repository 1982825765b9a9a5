package router

import (
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/lanes"
)

// Traffic observes the commands of this node's clients. It is called inline.
type Traffic interface {
	// Record counts one access to a key, and says whether it is a read that
	// should be spread over the replicas. It does not keep key.
	Record(id shard.ID, db uint8, key []byte, write bool) (hot bool)
	// Observe records the latency of commands that were executed together.
	Observe(commands int, took time.Duration)
}

type noTraffic struct{}

func (noTraffic) Record(shard.ID, uint8, []byte, bool) bool { return false }
func (noTraffic) Observe(int, time.Duration)                {}

// record counts the keys of a command on one shard, and says whether it reads a hot one.
func (r *Router) record(cmd kv.Command, id shard.ID) (hot bool) {
	write := cmd.IsWrite()
	for _, key := range cmd.Keys() {
		if !write && cmd.Splittable() { // it may span shards
			id = r.keys().Of(key)
		}
		hot = r.cfg.Traffic.Record(id, cmd.DB, key, write) || hot
	}
	return hot
}

// observe records the latency of commands that began at start.
func (r *Router) observe(commands int, start time.Time) {
	r.cfg.Traffic.Observe(commands, time.Since(start))
}

// countBatched counts the writes among some commands that were sent on lanes.
func (r *Router) countBatched(cmds []kv.Command, replies []kv.Reply) {
	way := coordinator.InBatch
	if len(cmds) == 1 && cmds[0].Large {
		way = coordinator.Alone
	}
	writes := 0
	for i := range cmds {
		if cmds[i].IsWrite() {
			writes++
			r.countHandBack(way, replies[i])
		}
	}
	r.txns.CountWrites(way, writes)
}

func (r *Router) countHandBack(way coordinator.WayLabel, reply kv.Reply) {
	switch {
	case reply.Kind != kv.Error:
	case reply.Code() == kv.Locked:
		r.txns.CountRefusal(way, coordinator.ReasonLocked)
	case lanes.HandedBack(reply):
		r.txns.CountRefusal(way, coordinator.ReasonLimit)
	}
}
