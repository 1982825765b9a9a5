package backup

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"shardkv/internal/shard"
)

// Times in this file are microseconds on the coordinator's clock. They decide only whether an
// attempt is given up, never whether a cut is consistent.
const (
	// basePatience is how long a fast group's barrier waits for those of the others.
	basePatience = 15_000
	// The patience doubles with each miss beyond freeMisses, so that a cluster whose delays vary widely gets its cut too.
	freeMisses = 3
	maxMisses  = freeMisses + 6
)

// Delays is what a coordinator has learned from its attempts. The zero value knows nothing.
type Delays struct {
	raise  map[shard.GID]int64 // how long each group's last raise took
	misses int                 // rises when an attempt is late, and falls when one is in time
}

// Begin returns an attempt in some groups.
func (d *Delays) Begin(groups []shard.GID) *Attempt {
	a := &Attempt{
		patience: basePatience << max(0, d.misses-freeMisses),
		delays:   map[shard.GID]int64{},
		unasked:  slices.Clone(groups),
		asked:    map[shard.GID]int64{},
		deadline: math.MaxInt64,
	}
	for _, gid := range groups {
		a.delays[gid] = d.raise[gid]
	}
	slices.SortStableFunc(a.unasked, func(x, y shard.GID) int { return cmp.Compare(a.delays[y], a.delays[x]) })
	return a
}

// Learn takes note of an attempt that is over.
func (d *Delays) Learn(a *Attempt) {
	d.raise = maps.Clone(a.delays)
	if a.late {
		d.misses = min(d.misses+1, maxMisses)
	} else if !a.abandoned {
		d.misses = max(d.misses-2, 0)
	}
}

// Attempt says when to raise and lift each group's barrier. Its pins make a cut only if every raise
// was answered before the first lift. But no group waits for the others much longer than for its own
// raise: the attempt is then abandoned. Groups that were slow go first, so that the fast ones need not wait for them.
type Attempt struct {
	patience int64
	delays   map[shard.GID]int64
	unasked  []shard.GID         // slowest first
	asked    map[shard.GID]int64 // when, for the raises without an answer
	raised   []shard.GID         // answered, and not yet lifted
	deadline int64

	abandoned, late bool
}

// Next returns the groups whose barriers are to be raised and lifted now. It is called at the
// start, after each Answer, and at the Deadline.
func (a *Attempt) Next(now int64) (raise, lift []shard.GID) {
	if !a.Answered() && !a.abandoned && now >= a.deadline {
		a.late = true
		a.Abandon()
	}
	if a.abandoned || a.Answered() {
		lift = a.raised
		a.raised = nil
		return nil, lift
	}
	if len(a.asked) > 0 {
		return nil, nil
	}
	slowest := a.delays[a.unasked[0]]
	for len(a.unasked) > 0 && slowest <= a.tolerance(a.delays[a.unasked[0]]) {
		raise = append(raise, a.unasked[0])
		a.asked[a.unasked[0]] = now
		a.unasked = a.unasked[1:]
	}
	return raise, nil
}

// tolerance returns how long a group with some delay waits for the others.
func (a *Attempt) tolerance(delay int64) int64 { return max(a.patience, 2*delay) }

// Answer notes the end of a raise. One that has failed is lifted too, since it may have taken effect.
func (a *Attempt) Answer(gid shard.GID, now int64) {
	a.delays[gid] = now - a.asked[gid]
	delete(a.asked, gid)
	a.raised = append(a.raised, gid)
	if !a.abandoned {
		a.deadline = min(a.deadline, now+a.tolerance(a.delays[gid]))
	}
}

// Abandon raises no more barriers, and has each lifted as soon as its raise is answered.
func (a *Attempt) Abandon() {
	a.abandoned = true
	a.unasked = nil
}

// Deadline returns when the attempt is abandoned unless all raises are answered, or false if no group waits.
func (a *Attempt) Deadline() (int64, bool) { return a.deadline, len(a.raised) > 0 }

// Answered says whether no raise is under way or still to come.
func (a *Attempt) Answered() bool { return len(a.asked)+len(a.unasked) == 0 }

// Abandoned says whether the pins must not be used, because barriers may have been lifted before others were raised.
func (a *Attempt) Abandoned() bool { return a.abandoned }

// Patience returns how long the attempt may pause the writers of a fast group.
func (a *Attempt) Patience() int64 { return a.patience }
