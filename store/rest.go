package store

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4/table"
)

// A sync of the log waits for what the disk got before it. So work in the background rests after
// each step, for up to so many times as long as the step took.
const (
	spillRest   = 6
	mergeRest   = 4
	reclaimRest = 1 // somebody may wait for the space
)

const (
	// lull is how long after the last commit clients count as gone. It is longer than many
	// steps: clients that wait for the disk commit nothing.
	lull = 50 * time.Millisecond
	// rareSpill is how long after the last one a spill does not rest: few commands meet it then,
	// and fewer the sooner it is over.
	rareSpill = 3 * time.Second
)

// commits counts those of all stores of this process.
var commits atomic.Uint64

// resting returns what is called after each step of some work. It sleeps so many times as long as
// the step took, unless nobody writes, or a spill waits for merges.
func resting(times func() float64) func(worked time.Duration) {
	var seen uint64       // what commits said at the last rest
	var changed time.Time // when that was last seen to have changed
	return func(worked time.Duration) {
		if n := commits.Load(); n != seen {
			seen, changed = n, time.Now()
		}
		if time.Since(changed) <= lull && stalled.Load() == 0 {
			time.Sleep(time.Duration(times() * float64(worked)))
		}
	}
}

// restOfMerge is for work that merges wait for. The more tables level 0 has beside those that
// it merges the less it rests: they would keep clients waiting for longer.
func (db *database) restOfMerge(most float64, merged []*table.Table) func(worked time.Duration) {
	return resting(func() float64 {
		waiting := slices.DeleteFunc(db.levels[0].list(), func(t *table.Table) bool { return slices.Contains(merged, t) })
		return most * max(0, 1-float64(len(waiting))/levelZeroTables)
	})
}

// restOfSpill is for a spill that begins now, nil if it is a rare one. The more the next layer
// holds the less it rests, and not at all long before Pace would slow the writer. The caller holds
// db.spilling.
func (db *database) restOfSpill() func(worked time.Duration) error {
	last := db.spilled
	if db.spilled = time.Now(); db.spilled.Sub(last) >= rareSpill {
		return nil
	}
	rest := resting(func() float64 {
		return spillRest * max(0, 1-4*float64(db.newest().size())/float64(db.conf.MemTableBytes))
	})
	return func(worked time.Duration) error { rest(worked); return nil }
}
