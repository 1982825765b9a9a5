package store

import (
	"context"
	"time"
)

// A store is idle if it has stayed below these rates, for a second, during at least idleAfter.
const (
	idleAfter  = 10 * time.Second
	idleWrites = 64 << 10 // bytes
	idleMisses = 100      // of the block cache; zstd makes each dearer
)

// activity is how many bytes a store had been given at some time.
type activity struct {
	at      time.Time
	written int64
}

// Shrink rewrites tables in zstd if the store has been idle since an earlier call. It returns when they
// are done, or there is more urgent work, and leaves twice the reserve free. Calls must not overlap.
func (s *Store) Shrink(ctx context.Context) error {
	s.busy.RLock()
	defer s.busy.RUnlock()
	db := s.db.Load()
	idle := false
	return db.tree.Shrink(ctx, 2*s.conf.ReserveBytes, func() bool {
		if time.Since(db.looked.at) >= idleAfter {
			idle = db.hasBeenIdle()
		}
		return idle
	})
}

// hasBeenIdle judges the time since its last call.
func (db *database) hasBeenIdle() bool {
	last := db.looked
	db.looked = activity{time.Now(), db.flushedBytes.Load() + db.active().Size()}
	seconds := int64(db.looked.at.Sub(last.at).Seconds())
	fewMisses := db.tree.TakeDecoded() < idleMisses*seconds
	return fewMisses && db.looked.written-last.written < idleWrites*seconds && !last.at.IsZero() && !db.flushPending()
}
