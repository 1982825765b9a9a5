package consensus

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/wake"
	"shardkv/internal/consensus/snapshot"
)

// maxQuiet is how many times IdleSnapshot a trickle of entries may put off a
// checkpoint.
const maxQuiet = 6

// checkpoints makes a checkpoint whenever enough entries or bytes were applied
// for a restart to take long, and after less when it is quiet.
func (r *Replica) checkpoints() {
	timer := time.NewTimer(never)
	defer timer.Stop()
	owed := false // the last one failed
	for {
		select {
		case <-r.fsm.dirty:
		case <-r.life.down:
			return
		}
		idle, ok := r.awaitTurn(timer)
		if !ok {
			return
		}
		if owed || r.fsm.enough() {
			err := r.checkpoint()
			if owed = err != nil; owed {
				r.c.Log.Debug("no checkpoint", "reason", err)
				wake.Poke(r.fsm.dirty) // again after a while
			}
		}
		if idle {
			r.log.ShrinkCache()
		}
	}
}

// awaitTurn returns when a checkpoint may be due, also whether that is because
// nothing happens; not ok once the replica is down.
func (r *Replica) awaitTurn(timer *time.Timer) (idle, ok bool) {
	seen := r.fsm.meta().Index
	for range maxQuiet {
		timer.Reset(r.c.Timing.IdleSnapshot)
		select {
		case <-r.fsm.full:
			return false, true
		case <-r.life.down:
			return false, false
		case <-timer.C:
		}
		now := r.fsm.meta().Index
		if now == seen {
			return true, true
		}
		seen = now
	}
	return false, true
}

// checkpoint has the library take a snapshot, which costs a checkpoint of the
// machine, and cut the log to what the bounds leave behind it.
func (r *Replica) checkpoint() error {
	err := endWith(r.raft.Snapshot(), r.ended).Error()
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	return err
}

func (r *Replica) checkpointed(took time.Duration, m snapshot.Meta) {
	if r.c.Metrics.Checkpointed != nil {
		r.c.Metrics.Checkpointed(took, Meta(m))
	}
}

// compactLimit returns how far a log that ends at last may be compacted, at most to hi.
func (r *Replica) compactLimit(hi, last uint64) uint64 {
	keep := r.log.Sizes().Trailing(r.c.Bounds.TrailingEntries, r.snaps.TrailingBytes())
	return r.snaps.CompactLimit(min(hi, last-min(last, keep)), last)
}

const (
	// minShortcut is the least log that is worth a snapshot, whose receiver makes new files.
	minShortcut = 1 << 20
	// shortcutFactor is how many times larger than the data that log must be besides.
	shortcutFactor = 2
)

// shortcut returns a snapshot for a follower at match, or nil if the log is about as cheap. The whole
// log is never cheaper than its result, so a follower that was empty needs no estimate.
func (r *Replica) shortcut(match uint64, wasEmpty bool) *snapshot.Export {
	replay := r.log.Sizes().Between(match, r.fsm.meta().Index)
	m, sized := r.c.Machine.(Sized)
	if !sized || replay < minShortcut {
		return nil
	}
	if data, known := m.DataBytes(); !wasEmpty && (!known || replay < shortcutFactor*data) {
		return nil
	}
	return r.snaps.Export()
}
