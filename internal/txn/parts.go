package txn

import (
	"cmp"
	"errors"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// A transaction that is too large for an entry commits in parts: see DESIGN.md.

// Weights are bytes, and stand for the time that a group needs.
const (
	rowWeight        = 256      // of a key or an element, beside its bytes
	commandWeight    = 64       // even if it changes nothing
	partWeight       = 1 << 20  // of what a group gets at once
	weightPerTimeout = 32 << 20 // that the client's node can work through without a message
)

func (p Plan) partWeight() int { return cmp.Or(p.PartWeight, partWeight) }

func elementWeight(e kv.Element) int { return rowWeight + ElementBytes(e) }

func (o *Op) weight() int {
	if o.Write == nil {
		return rowWeight + len(o.Key.Name)
	}
	return rowWeight*(1+len(o.Write.Elements)) + o.Write.Size()
}

// further returns an op that adds elements to the collection that o leaves.
func (o Op) further(elements []kv.Element) Op {
	w := *o.Write
	w.Value.ID, w.Events, w.Elements = max(w.Value.ID, 1), nil, elements
	return Op{Key: o.Key, Write: &w}
}

// needsParts says whether the keys outweigh two parts, as any copy with a kv.Source does. An attempt
// with holds of patterns needs them too, since it must lock all its keys before it confirms those.
func (a *Attempt) needsParts(keys []*key) bool {
	weight := 0
	for _, k := range keys {
		weight += k.op.weight()
	}
	return weight > 2*a.plan.partWeight() || slices.ContainsFunc(keys, (*key).streamed) || a.walks.part > 0
}

// split cuts an op between its elements, so that each slice weighs about limit. The first
// validates the key and has its events. The others add to the collection that the first leaves.
func (o Op) split(limit int) (ops []Op) {
	if o.Write == nil {
		return []Op{o}
	}
	first, watch := *o.Write, o.Watch
	rest := first.Elements
	next := func() (elements []kv.Element) {
		n := 0
		for weight := 0; n < len(rest) && weight < limit; n++ {
			weight += elementWeight(rest[n])
		}
		elements, rest = rest[:n], rest[n:]
		return elements
	}
	first.Elements, o.Write, o.Watch = next(), &first, Token{}
	for ops = []Op{o}; len(rest) > 0; {
		ops = append(ops, o.further(next()))
	}
	ops[len(ops)-1].Watch = watch
	return ops
}

// schedule is the Prepares of one group, by round.
type schedule struct {
	rounds [][]Step
	weight int                // of the last round
	last   map[shard.ID]*Step // each shard's last Prepare, without Ops
}

// add appends an op of a shard. part is the shard's last Prepare, without Ops.
func (s *schedule) add(part *Step, op Op, limit int) {
	if s.weight += op.weight(); len(s.rounds) == 0 || s.weight > limit {
		s.rounds, s.weight = append(s.rounds, nil), op.weight()
	}
	round := &s.rounds[len(s.rounds)-1]
	if len(*round) == 0 || (*round)[len(*round)-1].Shard != part.Shard {
		part.Part++
		*round = append(*round, *part)
	}
	last := &(*round)[len(*round)-1]
	last.Ops = append(last.Ops, op)
}

// complete marks the Prepare that was added last as the end of its shard's writes.
func (s *schedule) complete(part *Step) {
	part.complete()
	round := s.rounds[len(s.rounds)-1]
	round[len(round)-1].Link = part.Link
}

func (s *Step) complete() {
	if s.Link == Continued {
		s.Link = Complete
	}
}

// schedules divides the keys into parts. The group with the most rounds comes first, and has the home.
func (a *Attempt) schedules(id ID, keys []*key) (all []*schedule, commit Step) {
	byGroup, limit := map[shard.GID]*schedule{}, a.plan.partWeight()
	commit = Step{Kind: Commit, ID: id, Owner: a.owner}
	for _, keys := range groupBy(keys, func(k *key) shard.ID { return k.shard }) {
		part, gid := a.prepare(id, keys), a.cluster.Group(keys[0].shard)
		if byGroup[gid] == nil {
			byGroup[gid] = &schedule{last: map[shard.ID]*Step{}}
			all = append(all, byGroup[gid])
		}
		byGroup[gid].last[part.Shard] = &part
		part.Link = Continued
		for _, k := range keys {
			for _, op := range k.scheduled().split(limit) {
				byGroup[gid].add(&part, op, limit)
			}
		}
		if !slices.ContainsFunc(keys, (*key).streamed) {
			byGroup[gid].complete(&part)
		}
		commit.Participants = append(commit.Participants, part.Shard)
	}
	slices.SortStableFunc(all, func(a, b *schedule) int { return cmp.Compare(len(b.rounds), len(a.rounds)) })
	home := &all[0].rounds[0][0]
	commit.Shard, commit.Home, commit.Stamp = home.Shard, home.Shard, home.Stamp
	return all, commit
}

// commitInParts is Commit for a large attempt. Each group gets its last Prepares in the last
// round, so that none sees the transaction idle and has it recovered.
func (a *Attempt) commitInParts(id ID, keys []*key) error {
	groups, commit := a.schedules(id, keys)
	rounds := make([][]Step, len(groups[0].rounds))
	for _, g := range groups {
		for i, steps := range g.rounds {
			at := len(rounds) - len(g.rounds) + i
			for _, s := range steps {
				s.Home = commit.Shard
				rounds[at] = append(rounds[at], s)
			}
		}
	}
	if err := a.admitCopies(keys); err != nil {
		return err
	}
	all := func(yield func([]Step) bool) {
		for _, round := range rounds {
			if !yield(round) {
				return
			}
		}
		for op, last := range a.copiedSlices(keys) {
			if round := a.copyRound(groups, op, last, commit.Shard); round == nil || !yield(round) {
				return
			}
		}
	}
	err := a.commitInPhases(&commit, all)
	a.cleanup = cleanupAfter(err, &commit, stepsTo(commit.Participants))
	if err != nil {
		return err
	}
	a.applyParts(groups)
	return nil
}

// applyParts applies a committed attempt before its client is answered, whose next command would
// meet the locks. Whatever fails here is left to the clean-up.
func (a *Attempt) applyParts(groups []*schedule) {
	for i := range groups[0].rounds {
		var applies []Step
		for _, g := range groups {
			if i < len(g.rounds) {
				for _, s := range g.rounds[i] {
					applies = append(applies, Step{Kind: Apply, ID: s.ID, Shard: s.Shard, intentFills: s.Fills()})
				}
			}
		}
		a.progress(1)
		if slices.ContainsFunc(a.cluster.Send(applies), func(err error) bool { return err != nil && !errors.Is(err, ErrBusy) }) {
			return
		}
	}
}

// advance counts work on new data, and reports progress for each part's worth.
func (a *Attempt) advance(weight int) {
	a.renew()
	before := a.work
	if a.work += weight; a.work/partWeight > before/partWeight {
		a.allowForWork()
	}
}

// allowForWork reports progress. Sorting or copying all the data so far shows none for a while,
// so the time grows with it.
func (a *Attempt) allowForWork() { a.progress(1 + a.work/weightPerTimeout) }

func (a *Attempt) progress(timeouts int) {
	if a.err == nil && a.plan.Progress != nil {
		a.plan.Progress(timeouts)
	}
	a.renew()
}
