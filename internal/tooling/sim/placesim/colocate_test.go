package placesim

import (
	"slices"
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner"
	"shardkv/ctrler/planner/affinity"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
)

// program is a load whose commits each have its first shard and one of the others.
type program []shard.ID

// Programs come and go among the faults. Afterwards each kind of load has to come to rest.
func TestColocation(t *testing.T) {
	want := []string{"set gathered", "set moved whole", "set left a group", "full set", "idle shard replaced", "uniform load"}
	eachSeed(t, testsize.SimSeeds(t, 4, 24), want, func(r *trial) {
		w := newWorld(r)
		w.colocate = true
		for w.now < faultTicks {
			if w.chance(3) {
				w.programs = []program{w.newProgram(2), w.newProgram(3), w.newProgram(2 + w.rng.IntN(12))}
			}
			w.disturb()
			w.tick()
		}
		w.heal()
		w.converge()
		w.checkRest()
		w.checkGathered()
		w.checkStaysAtRest()
		if cluster, _ := w.state.Cluster(); cluster.Placement != placement.Ring {
			w.tryLargeProgram()
			w.tryLoadsWithoutSets()
		}
	})
}

func (w *world) newProgram(shards int) (p program) {
	for _, id := range w.rng.Perm(len(w.holder))[:min(shards, len(w.holder))] {
		p = append(p, shard.ID(id))
	}
	return p
}

// reportLinks makes each tick a round of reports, with noisy rates. A new leader's first round is empty.
func (w *world) reportLinks() {
	if w.memory.Owners == nil {
		return
	}
	var reported []affinity.Link
	for _, p := range w.programs {
		for _, id := range p[1:] {
			pair := affinity.Pair{A: min(p[0], id), B: max(p[0], id)}
			reported = append(reported, affinity.Link{Pair: pair, Rate: 80 + 40*w.rng.Float64()})
		}
	}
	w.links = affinity.Merge(w.links, reported)
}

func (w *world) runPrograms(ticks int, programs ...program) {
	w.programs = programs
	for range ticks {
		w.tick()
	}
}

// tryLargeProgram fills a set, and then has its first shard commit only with one outside it.
func (w *world) tryLargeProgram() {
	p := w.newProgram(len(w.holder) / 2)
	w.runPrograms(restTicks, p)
	w.converge()
	w.checkGathered()
	w.checkStaysAtRest()
	set := setOf(w.state.Layout(), p[0])
	outside := slices.IndexFunc(p, func(id shard.ID) bool { return !slices.Contains(set, id) })
	if outside < 0 || len(set) < 4 {
		return
	}
	w.note("full set")
	pair := program{p[0], p[outside]}
	w.runPrograms(10, pair)
	if !slices.Contains(setOf(w.state.Layout(), pair[0]), pair[1]) {
		w.fail("STALE: the idle set %v keeps %v apart", set, pair)
	}
	w.note("idle shard replaced")
	w.converge()
	w.checkGathered()
}

func (w *world) checkGathered() {
	for _, set := range w.state.Layout().Together {
		if !inOneGroup(set, w.holder) {
			w.fail("APART: %v rests in several groups", set)
		}
	}
}

// tryLoadsWithoutSets lets all sets expire. Neither a burst nor a load on all shards makes a new one.
func (w *world) tryLoadsWithoutSets() {
	w.runPrograms(restTicks)
	w.converge()
	if sets := w.state.Layout().Together; len(sets) > 0 {
		w.fail("STALE: %v outlast their load", sets)
	}
	rested := w.changed
	w.runPrograms(2, w.newProgram(2))
	w.runPrograms(10)
	w.runPrograms(restTicks, w.newProgram(len(w.holder)))
	if w.changed != rested {
		w.fail("NOISE: a burst or a uniform load has changed the layout")
	}
	w.note("uniform load")
}

func setOf(l layout.Layout, id shard.ID) []shard.ID {
	for _, set := range l.Together {
		if slices.Contains(set, id) {
			return set
		}
	}
	return nil
}

// judgeSets holds each set to a group's share, and lets no move part it.
func (w *world) judgeSets(in planner.Input, d layout.Decision) {
	before := in.Config.Owners
	after := slices.Clone(before)
	for _, m := range d.Moves {
		after[m.Shard] = m.To
	}
	for _, set := range d.Layout.Together {
		w.judgeShare(set, in)
		from := before[set[0]]
		leaves := slices.Contains(d.Layout.Leaving, from)
		switch was, is := inOneGroup(set, before), inOneGroup(set, after); {
		case was && !is && !(leaves && w.smallDisks):
			w.fail("APART: %v part the set %v", d.Moves, set)
		case !was && is:
			w.note("set gathered", set)
		case is && after[set[0]] != from && leaves:
			w.note("set left a group", set)
		case is && after[set[0]] != from:
			w.note("set moved whole", set)
		}
	}
}

func (w *world) judgeShare(set []shard.ID, in planner.Input) {
	groups := len(in.Config.Groups)
	for _, step := range w.plan.Steps {
		if step.Kind == planner.RetireGroup {
			groups--
		}
	}
	var own, all int64
	for id, l := range w.loads {
		all += l.Bytes + 1<<20
		if slices.Contains(set, shard.ID(id)) {
			own += l.Bytes
		}
	}
	if len(set)*groups > len(w.loads) || own*int64(groups) > all {
		w.fail("SHARE: %v has %d of %d bytes, with %d groups", set, own, all, groups)
	}
}

func inOneGroup(set []shard.ID, owners []shard.GID) bool {
	return !slices.ContainsFunc(set, func(id shard.ID) bool { return owners[id] != owners[set[0]] })
}
