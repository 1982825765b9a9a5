package store

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"shardkv/internal/base/wake"
)

const (
	// scrubRate bounds what a round takes from the disk, in bytes a second.
	scrubRate = 2 << 20
	// scrubSoon is when the first round begins at the latest; by lot, so that the
	// replicas of a node do not begin together.
	scrubSoon = 5 * time.Second
	// scrubRest lies between two rounds.
	scrubRest = time.Hour
)

// Scrub reads every table again and again, slowly, and calls whole after each
// round that found nothing. The first one begins soon: nobody knows what became
// of the files while they were closed, and damage that is met late may be met
// when another replica is damaged too. It returns nil once ctx has ended, and
// why the store failed once it has: ErrDamaged if a round found damage.
func (s *Store) Scrub(ctx context.Context, whole func()) error {
	wait := rand.N(scrubSoon)
	for {
		if !wake.Sleep(ctx, wait) {
			return nil
		}
		wait = scrubRest
		switch err := s.scrubOnce(ctx, scrubRate); {
		case err == nil:
			whole()
		case errors.Is(err, ErrReplaced):
			wait = rand.N(scrubSoon) // the new rows have not been read
		case ctx.Err() != nil:
			return nil
		case s.Err() != nil:
			return s.Err()
		default:
			s.conf.Log.Warn("scrub ended early", "dir", s.conf.Dir, "reason", err)
		}
	}
}

// scrubOnce checks every table once, at no more than bytesPerSecond.
func (s *Store) scrubOnce(ctx context.Context, bytesPerSecond int64) error {
	s.busy.RLock()
	defer s.busy.RUnlock()
	return s.db.Load().tree.Scrub(ctx, bytesPerSecond)
}
