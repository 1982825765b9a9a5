package store

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"time"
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
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(wait):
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

// scrubOnce reads every table once, bytesPerSecond at most (0 = as fast as it
// goes), and checks it. A damaged one ends the store with ErrDamaged.
func (s *Store) scrubOnce(ctx context.Context, bytesPerSecond int64) error {
	s.busy.RLock()
	defer s.busy.RUnlock()
	db := s.db.Load()
	if err := db.fault(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(db.ended, cancel)()
	err := db.checkTables(ctx, bytesPerSecond)
	if unreadable(err) {
		db.fail(err)
	}
	if fault := db.fault(); err != nil && fault != nil {
		return fault // and so the reading was given up, or is pointless
	}
	return err
}

// checkTables reads every table once, and nothing of it through its mapping.
func (db *database) checkTables(ctx context.Context, bytesPerSecond int64) error {
	pace := &pacer{bytesPerSecond: bytesPerSecond}
	for _, l := range db.levels {
		for _, t := range l.list() {
			if err := checkTable(ctx, tablePath(db.dir, t.ID()), pace); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}
