package txn

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// A body that walks the keys first holds their pattern in every shard: see "Walks" in DESIGN.md.

// maxPatterns bounds the patterns that each write is matched against. An attempt that has so many holds whole databases.
const maxPatterns = 16

// Turn is the key at which attempts that walk queue after a conflict. It never has a value.
var Turn = kv.Key{DB: kv.FunctionDB, Name: "turn to walk"}

// IDSource gives an attempt an ID whose lane no other one uses until Finish. Its error is a whole error reply.
type IDSource interface{ NewID() (ID, error) }

// walks is what an attempt holds for its walks. The holds are the parts of a transaction that never commits.
type walks struct {
	turn   *key // nil until the first walk
	id     ID
	part   int // the last one that was sent
	held   patterns
	stamps []int64 // by shard
	kept   int64   // by Plan.Now
	placed []Step  // the addresses of the Prepares that may have left a hold
}

// Walked says whether a body has tried to walk.
func (a *Attempt) Walked() bool { return a.walks.turn != nil }

// Hold precedes a walk. Until the attempt ends, the keys that match a pattern in some databases
// neither expire for it, nor does anybody else write or create them. Before cluster version 9, it
// only keeps the attempt apart from others that walk. After an error the body must return.
func (tx *Tx) Hold(dbs kv.DBSet, pattern string) error {
	a := tx.a
	turn := a.use(Turn)
	a.walks.turn = turn
	a.atomic = false
	if a.version < version.CheckedWalks {
		turn.op.Watched = true
		turn.op.Token = turn.state.Token
		return a.err
	}
	if len(a.walks.held) >= maxPatterns {
		pattern = "*"
	}
	var wanted patterns
	for db := range dbs.All() {
		if p := (kv.Key{DB: db, Name: pattern}); !a.walks.held.include(p) {
			wanted = append(wanted, Op{Key: p})
		}
	}
	if len(wanted) > 0 {
		a.holdPatterns(wanted)
	}
	return a.err
}

// holdPatterns sends one Prepare to each group, once all have answered that nothing is in its way.
func (a *Attempt) holdPatterns(wanted patterns) {
	groups := a.shardsByGroup()
	queries := make([]Query, len(groups))
	for i, shards := range groups {
		queries[i] = Query{Kind: AwaitPatterns, Shards: shards[:1], Ops: wanted, Owner: a.owner, Queue: true, Drain: a.walks.part == 0}
	}
	answers := a.query(queries)
	if a.err == nil && a.walks.part == 0 {
		a.walks.id, a.err = a.plan.IDs.NewID()
	}
	if a.err != nil {
		return
	}
	steps := make([]Step, len(groups))
	a.walks.stamps = make([]int64, a.cluster.Keys().Shards)
	for i, shards := range groups {
		steps[i] = Step{Shard: shards[0], Stamp: answers[i].Clock, Ops: wanted}
		steps[i].cover(shards)
		for _, s := range shards {
			a.walks.stamps[s] = answers[i].Clock
		}
	}
	var singly []Step
	for i, err := range a.sendHolds(steps) {
		if !errors.Is(err, ErrConflict) || !steps[i].Wide() {
			a.fail(err)
			continue
		}
		for _, s := range steps[i].Covered { // One of them has moved.
			singly = append(singly, Step{Shard: s, Stamp: steps[i].Stamp, Ops: wanted})
		}
	}
	if a.err == nil && len(singly) > 0 {
		a.fail(cmp.Or(a.sendHolds(singly)...))
	}
	a.walks.held = append(a.walks.held, wanted...)
}

// shardsByGroup divides all shards by the groups that probably serve them.
func (a *Attempt) shardsByGroup() (groups [][]shard.ID) {
	by := map[shard.GID][]shard.ID{}
	for s := range shard.ID(a.cluster.Keys().Shards) {
		gid := a.cluster.Group(s)
		by[gid] = append(by[gid], s)
	}
	for _, gid := range slices.Sorted(maps.Keys(by)) {
		groups = append(groups, by[gid])
	}
	return groups
}

// sendHolds sends steps as the next part, and returns their outcomes.
func (a *Attempt) sendHolds(steps []Step) []error {
	a.walks.part++
	if a.plan.Now != nil {
		a.walks.kept = a.plan.Now()
	}
	for i := range steps {
		s := &steps[i]
		s.Kind = Prepare
		s.Link = PatternHold
		s.ID = a.walks.id
		s.Part = a.walks.part
		s.Home = s.Shard
		s.Owner = a.owner
	}
	holds, errs := sendPrepares(a.cluster, steps)
	for _, hold := range holds {
		same := func(s Step) bool { return s.Shard == hold.Shard && slices.Equal(s.Covered, hold.Covered) }
		if len(hold.Ops) > 0 && !slices.ContainsFunc(a.walks.placed, same) {
			a.walks.placed = append(a.walks.placed, Step{Shard: hold.Shard, Covered: hold.Covered})
		}
	}
	return errs
}

// keepPatterns is keepHolds for the holds of patterns.
func (a *Attempt) keepPatterns() {
	if a.walks.part == 0 || a.err != nil || a.plan.Now == nil || a.plan.Now()-a.walks.kept < keepHoldsEvery {
		return
	}
	var steps []Step
	seen := map[shard.GID]bool{}
	for s, stamp := range a.walks.stamps {
		if gid := a.cluster.Group(shard.ID(s)); !seen[gid] {
			seen[gid] = true
			steps = append(steps, Step{Shard: shard.ID(s), Stamp: stamp})
		}
	}
	a.sendHolds(steps) // If recovery takes the holds, confirmHolds finds out.
}

// passTurn makes an attempt that has walked without holds conflict with all others that have.
func (a *Attempt) passTurn() {
	if turn := a.walks.turn; turn != nil && turn.op.Watched && a.overlay.Size() > 0 {
		turn.op.Watch = Token{Attempt: a.owner}
	}
}

// confirmHolds fails an attempt unless every shard still has its holds. A hold that has ended never
// returns, so all of them were in place at the call. The attempt's keys must be locked or validated by then.
func (a *Attempt) confirmHolds() {
	if a.walks.part == 0 {
		return
	}
	groups := a.shardsByGroup()
	if a.plan.Faults > 0 { // Each shard's query follows it if it moves.
		groups = slices.Collect(slices.Chunk(slices.Concat(groups...), 1))
	}
	queries := make([]Query, len(groups))
	for i, shards := range groups {
		queries[i] = Query{Kind: ConfirmPatterns, Shards: shards, Ops: a.walks.held, Owner: a.owner, Linearizable: true, Retry: a.plan.Faults > 0}
	}
	a.query(queries)
}

// releasePatterns returns the task that ends the holds of patterns, or nil.
func (a *Attempt) releasePatterns() func(Cluster) error {
	id, placed := a.walks.id, a.walks.placed
	if len(placed) == 0 {
		return nil
	}
	return func(c Cluster) error { return resolve(c, Rollback, id, placed) }
}

// EarlierWrites returns the keys that the earlier bodies of the attempt have written, which no walk shows.
func (tx *Tx) EarlierWrites() map[kv.Key]bool {
	keys := map[kv.Key]bool{}
	for _, w := range tx.a.overlay.Writes() {
		keys[kv.Key{DB: w.DB, Name: string(w.Key)}] = true
	}
	return keys
}

// Stored says whether a key exists apart from the attempt's writes, and makes the commit depend on that.
func (tx *Tx) Stored(name kv.Key) bool {
	k := tx.a.use(name)
	k.observe(Existence)
	return k.state.Exists
}
