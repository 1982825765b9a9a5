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
	awaitedRest = 1 // somebody waits for the space, or for the turn
)

const (
	// lull is how long after the last commit clients count as gone. It is longer than many
	// steps: clients that wait for the disk commit nothing.
	lull = 50 * time.Millisecond
	// rareSpill is how long after the last one a spill does not rest: few commands meet it then,
	// and fewer the sooner it is over.
	rareSpill = 3 * time.Second
)

var (
	commits atomic.Uint64 // of all stores of this process
	queued  atomic.Int32  // merges that wait for their turn
)

// resting returns what is called after each step of some work. It sleeps so many times as long as
// the step took, unless nobody writes, a spill waits for merges, or the database ends. No rest is
// longer than a lull: a step may have been slow since the disk hung.
func (db *database) resting(times func() float64) func(worked time.Duration) {
	seen := commits.Load() // at the last rest
	var changed time.Time  // when that was last seen to have changed
	return func(worked time.Duration) {
		if n := commits.Load(); n != seen {
			seen, changed = n, time.Now()
		}
		if time.Since(changed) <= lull && stalled.Load() == 0 && !db.closing.Load() && db.fault() == nil {
			time.Sleep(min(lull, time.Duration(times()*float64(worked))))
		}
	}
}

// restOfMerge is for work in the compaction's turn. It rests less while other merges wait, and the
// more tables level 0 has beside those that it merges: they would keep clients waiting for longer.
func (db *database) restOfMerge(most float64, merged []*table.Table) func(worked time.Duration) {
	return db.resting(func() float64 {
		waiting := slices.DeleteFunc(db.levels[0].list(), func(t *table.Table) bool { return slices.Contains(merged, t) })
		share := max(0, 1-float64(len(waiting))/levelZeroTables)
		if queued.Load() > 0 {
			return awaitedRest * share
		}
		return most * share
	})
}

// restOfSpill is for the spill of a layer that begins now: nil if it is a rare one, or the layer
// is full, so that the writer waits. The more the next layer holds the less it rests, and not at
// all long before Pace would slow the writer. The caller holds db.spilling.
func (db *database) restOfSpill(l *layer) func(worked time.Duration) error {
	last := db.spilled
	if db.spilled = time.Now(); db.spilled.Sub(last) >= rareSpill || l.size() >= db.conf.MemTableBytes {
		return nil
	}
	rest := db.resting(func() float64 {
		return spillRest * max(0, 1-4*float64(db.newest().size())/float64(db.conf.MemTableBytes))
	})
	return func(worked time.Duration) error { rest(worked); return nil }
}
