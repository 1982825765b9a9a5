package txn

import (
	"errors"
	"maps"
	"math"
	"slices"

	"shardkv/internal/shard"
)

// A hold is a shared lock under which a key's time stands still for its owner: see DESIGN.md.

const (
	// keepHoldsEvery is how often, in ms, an attempt that advances keeps recovery from its holds.
	keepHoldsEvery = 500
	// maxHolds bounds the parts with holds in a shard, which leaves numbers for the empty parts.
	maxHolds = math.MaxUint16 / 2
)

// holds are those of an attempt. They are the parts of a transaction that never commits.
type holds struct {
	last map[shard.ID]*Step // each shard's last Prepare, without Ops
	kept int64              // by Plan.Now
}

// firstExpiry returns when a key or its first field expires, or 0.
func firstExpiry(s *State) int64 {
	if !s.Value.HasFieldTimes() {
		return s.Value.ExpireAt
	}
	field := s.Value.FieldTimes().First.At
	if s.Value.ExpireAt == 0 {
		return field
	}
	return min(s.Value.ExpireAt, field)
}

// holdExpiring holds those of some new keys that may expire during the attempt, and loads them
// again, since they may have expired already.
func (a *Attempt) holdExpiring(keys []*key, full bool) {
	if a.plan.HoldID == (ID{}) || a.err != nil {
		return
	}
	horizon := int64(max(a.plan.Lease, 4*a.plan.Spent)) << min(max(a.plan.Conflicts-holdAfter, 0), 8)
	keys = slices.DeleteFunc(keys, func(k *key) bool {
		at, last := firstExpiry(&k.state), a.holds.last[k.shard]
		return at == 0 || at > k.now+horizon || last != nil && last.Part >= maxHolds
	})
	byShard := slices.Concat(groupBy(keys, func(k *key) shard.ID { return k.shard })...)
	for _, round := range limited([][]*key{byShard}) {
		a.hold(round, full)
	}
}

// hold holds keys that fit one query, and loads them again.
func (a *Attempt) hold(keys []*key, full bool) {
	if a.err != nil {
		return
	}
	var steps []Step
	for _, keys := range groupBy(keys, func(k *key) shard.ID { return k.shard }) {
		step := a.nextHold(keys[0].shard, keys[0].clock)
		for _, k := range keys {
			step.Ops = append(step.Ops, Op{Key: k.op.Key, Until: firstFieldExpiry(k)})
		}
		steps = append(steps, step)
	}
	err := send(a.cluster, steps...)
	if errors.Is(err, ErrInDoubt) {
		err = ErrUnprepared
	}
	a.fail(err)
	until := make([]int64, len(keys))
	for i, k := range keys {
		until[i] = firstFieldExpiry(k)
		a.read -= len(k.state.Value.Data) + ElementBytes(k.state.Elements...)
		k.loaded = false
		k.elements = elementCache{}
	}
	a.loadMissing(slices.Clone(keys), full, false)
	for i, k := range keys {
		// Readers must wait from the first expiry of a field on, which the hold has told them.
		if at := firstFieldExpiry(k); at != 0 && (until[i] == 0 || at < until[i]) {
			a.fail(ErrConflict)
		}
	}
	a.advance(len(keys) * rowWeight)
}

func firstFieldExpiry(k *key) int64 {
	if !k.state.Value.HasFieldTimes() {
		return 0
	}
	return k.state.Value.FieldTimes().First.At
}

// nextHold returns the next Prepare for a shard, without Ops. Each shard is its own home.
func (a *Attempt) nextHold(s shard.ID, stamp int64) Step {
	if a.holds.last == nil {
		a.holds.last = map[shard.ID]*Step{}
	}
	if a.holds.last[s] == nil {
		a.holds.last[s] = &Step{Kind: Prepare, ID: a.plan.HoldID, Shard: s, Home: s, Stamp: stamp, Owner: a.owner, Link: Hold}
	}
	a.holds.last[s].Part++
	return *a.holds.last[s]
}

// keepHolds sends an empty part to each group with holds, if it is time. Recovery and the
// waiting clients take that for progress.
func (a *Attempt) keepHolds(now int64) {
	if len(a.holds.last) == 0 || now-a.holds.kept < keepHoldsEvery {
		return
	}
	a.holds.kept = now
	var steps []Step
	seen := map[shard.GID]bool{}
	for _, s := range slices.Sorted(maps.Keys(a.holds.last)) {
		if gid := a.cluster.Group(s); !seen[gid] {
			seen[gid] = true
			steps = append(steps, a.nextHold(s, 0))
		}
	}
	a.cluster.Send(steps) // without its holds, the attempt is validated at the present time
}

// releaseHolds returns the task that ends the holds, or nil.
func (a *Attempt) releaseHolds() func(Cluster) error {
	if len(a.holds.last) == 0 {
		return nil
	}
	id, shards := a.plan.HoldID, slices.Sorted(maps.Keys(a.holds.last))
	return func(c Cluster) error { return resolve(c, Rollback, id, stepsTo(shards)) }
}
