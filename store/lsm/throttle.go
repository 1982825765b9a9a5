package lsm

import (
	"slices"
	"sync/atomic"
	"time"

	"shardkv/store/sstable"
)

// A sync of the Raft log waits for all that the disk got before it. So background
// work pauses after each step, for up to so many times as long as the step took.
const (
	routinePause = 4
	ingestPause  = 2 // each group of the node may be ingesting
	urgentPause  = 1 // somebody waits for the space or the slot
)

// MaxPause bounds a pause, since a step may have been slow because the disk hung.
// Clients count as idle after this long without a commit.
const MaxPause = 50 * time.Millisecond

// The trees of a process share a disk, and so these counters.
var (
	commits atomic.Uint64
	queued  atomic.Int32 // compactions that wait for a slot
	stalled atomic.Int32 // flushes that wait for a compaction
)

// NoteCommit tells the throttles that clients are writing.
func NoteCommit() { commits.Add(1) }

// Throttle returns a function that sleeps factor times as long as a step took,
// unless clients are idle, a flush is stalled or the tree is closing.
func (t *Tree) Throttle(factor func() float64) func(worked time.Duration) {
	seen := commits.Load()
	var changed time.Time
	return func(worked time.Duration) {
		if n := commits.Load(); n != seen {
			seen, changed = n, time.Now()
		}
		if time.Since(changed) <= MaxPause && stalled.Load() == 0 && !t.closing.Load() && t.conf.Latch.Err() == nil {
			time.Sleep(min(MaxPause, time.Duration(factor()*float64(worked))))
		}
	}
}

// compactionThrottle pauses less while other compactions wait, and the more
// tables level 0 has beside the inputs.
func (t *Tree) compactionThrottle(factor float64, inputs []*sstable.Table) func(worked time.Duration) {
	return t.Throttle(func() float64 {
		waiting := slices.DeleteFunc(t.tables(0), func(u *sstable.Table) bool { return slices.Contains(inputs, u) })
		share := max(0, 1-float64(len(waiting))/l0Trigger)
		if queued.Load() > 0 {
			return urgentPause * share
		}
		return factor * share
	})
}
