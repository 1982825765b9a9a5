package admin

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	"shardkv/ctrler/planner"
	"shardkv/internal/adminapi"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/api"
)

// almostDone is the most that counts of a replica's copy until it votes.
const almostDone = 0.99

// storedPerByte is the most that a new copy is taken to store for each byte of keys and values.
const storedPerByte = 4

// amount is bytes, or bytes a second, of each kind of copy. Only shards are paced, so the rates differ widely.
type amount struct{ Shards, Replicas int64 }

func (a amount) total() int64 { return a.Shards + a.Replicas }

// work is what the nodes say of the data that has yet to be copied.
type work struct {
	held  holdings
	moves []api.Migration
	plan  planning
	usage map[string]usage // by node id
}

func (a *Service) gatherWork(ctx context.Context) (w work) {
	var wg sync.WaitGroup
	wg.Go(func() { w.plan = a.fetchPlan(ctx) })
	wg.Go(func() { w.usage = askAll(ctx, a, usageCall) })
	w.held = a.gatherShards(ctx)
	wg.Wait()
	w.moves = a.migrations(w.held)
	return w
}

// bytesLeft estimates what has to be copied until the cluster is at rest. name gives a node's name.
func (w work) bytesLeft(newest shard.Config, name func(node string) string) amount {
	sizes := w.held.sizes()
	in := w.plan.input
	if len(w.plan.steps) == 0 || in.Config.Num == 0 {
		return amount{Shards: w.unmoved(newest, sizes)}
	}
	in.Shards = slices.Clone(in.Shards)
	groupBytes := map[shard.GID]int64{}
	for id, load := range in.Shards {
		in.Shards[id].Bytes = cmp.Or(sizes[shard.ID(id)], load.Bytes) // The planner's sizes are seconds old.
		groupBytes[ownerOf(in.Config, shard.ID(id))] += in.Shards[id].Bytes
	}
	left := amount{Shards: planner.BytesLeft(in)}
	for _, step := range w.plan.steps {
		if step.Kind == string(planner.MoveReplica) && step.To != "" {
			size := min(groupBytes[shard.GID(step.GID)], left.Shards)
			left.Shards -= size
			left.Replicas += size - int64(w.copiedPart(step, size, name)*float64(size))
		}
	}
	// With another config than the planner's, a batch of shards would count twice or not at all.
	left.Shards += w.unmoved(in.Config, sizes)
	return left
}

// sizes returns the bytes of each shard, by its largest copy.
func (held holdings) sizes() map[shard.ID]int64 {
	sizes := map[shard.ID]int64{}
	for _, replicas := range held {
		for _, h := range replicas[0].Shards {
			sizes[h.Shard] = max(sizes[h.Shard], h.Bytes)
		}
	}
	return sizes
}

// unmoved adds up the rest of the running moves, and the moves up to config that have not begun.
func (w work) unmoved(config shard.Config, sizes map[shard.ID]int64) (left int64) {
	for _, m := range w.moves {
		if m.ConfigNum <= config.Num {
			left += max(m.BytesTotal-m.Bytes, 0)
		}
	}
	for id, gid := range config.Owners {
		behind := len(w.held[gid]) == 0 || w.held[gid][0].Config < config.Num
		switch w.held.at(gid, shard.ID(id)).Status {
		case migrate.Absent, migrate.Leaving, migrate.BePulling:
			if behind {
				left += sizes[shard.ID(id)]
			}
		}
	}
	return left
}

// copiedPart returns how much of its leader's files the receiver of a replica has, from 0 to almostDone.
// Those files may be mostly deleted rows, which are not copied, so the bytes of its data bound them.
func (w work) copiedPart(step adminapi.Step, data int64, name func(node string) string) float64 {
	gid := shard.GID(step.GID)
	if step.WaitsFor != "" || !w.held.led(gid) {
		return 0
	}
	whole := min(w.usage[w.held[gid][0].node].Stored[gid], storedPerByte*data)
	for node, u := range w.usage {
		if name(node) == step.To && whole > 0 {
			return min(float64(u.Stored[gid])/float64(whole), almostDone)
		}
	}
	return 0
}

// secondsLeft returns how long so many bytes take, rounded up; 0 if that is unknown.
func (w work) secondsLeft(left amount) int64 {
	var measured amount
	for _, u := range w.usage {
		measured = cmp.Or(measured, u.Rate)
	}
	var moving int64
	if len(w.plan.steps) == 0 { // The rate of the running moves omits the pauses between a plan's batches.
		for _, m := range w.moves {
			moving += m.BytesPerSecond
		}
	}
	shardRate := cmp.Or(measured.Shards, moving, measured.Replicas)
	replicaRate := cmp.Or(measured.Replicas, shardRate)
	if shardRate == 0 || w.plan.layout.Paused && len(w.plan.steps) > 0 {
		return 0
	}
	return int64(math.Ceil(float64(left.Shards)/float64(shardRate) + float64(left.Replicas)/float64(replicaRate)))
}

// replacements returns the seconds until the planner rebuilds each silent host's replicas.
// It leaves out a host whose replicas no other could take.
func replacements(in planner.Input, memory planner.Memory) map[string]int64 {
	if len(memory.Silent) == 0 || in.Timing.ReplaceAfter == 0 || in.Layout.Paused {
		return nil
	}
	later := in
	later.Memory = memory
	later.Now += in.Timing.ReplaceAfter
	seconds := map[string]int64{}
	for _, step := range planner.Next(later).Steps {
		since, silent := memory.Silent[step.From]
		left := since + in.Timing.ReplaceAfter - in.Now
		begun := slices.Contains(in.Layout.Lost, step.From) || slices.Contains(in.Layout.Draining, step.From)
		if silent && step.To != "" && left > 0 && !begun {
			seconds[step.From] = (left + 999) / 1000
		}
	}
	return seconds
}
