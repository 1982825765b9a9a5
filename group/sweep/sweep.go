// Package sweep deletes the rows of shards that have left a replica, outside its log.
package sweep

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/store"
)

const (
	// sweepRows is how many rows of shards that left are deleted at a time.
	sweepRows = 500
	// sweepPause lets clients through between two of them, or sweepShare times what
	// the first took if that is more: on a busy machine a sweep is slow by itself.
	sweepPause = 5 * time.Millisecond
	sweepShare = 4
	// MinDelay is the least time between a change and the look for such rows. Up
	// to once more of it, by lot, keeps the replicas that saw it apart.
	MinDelay = time.Second
	// DepartureWait is how long after the last departure the next one is waited for,
	// while another group still pulls shards from here.
	DepartureWait = time.Minute
	// MaxDelay is how long a move may put it off: its bytes are on the disk twice
	// if both groups have replicas here.
	MaxDelay = 5 * time.Minute
	// sweepRetry is how soon a sweep that failed is tried again; twice as late each time, up to
	// DepartureWait, since every try makes a table.
	sweepRetry = 5 * time.Second
	// reclaimEvery is how often it is looked whether clients have deleted enough, or enough has
	// expired, to give the bytes back.
	reclaimEvery = 10 * time.Second
)

// Replica is what a Sweeper asks of the replica whose store it cleans.
type Replica interface {
	// View returns the published state.
	View() *machine.View
	// Read calls fn with the published state and its rows. It returns store.ErrReplaced while a
	// snapshot is being installed, or the log is below version.Floor.
	Read(fn func(*machine.View, *store.View)) error
	// Moved returns a channel that is closed when a shard next changes its state.
	Moved() <-chan struct{}
	// Short says whether the disk is short of space.
	Short() bool
	// Check stops the replica if err says that its rows are damaged, and returns err.
	Check(err error) error
}

// Sweeper cleans one replica's store.
type Sweeper struct {
	Replica Replica
	Store   *store.Store
	Log     *slog.Logger

	swept wake.Signal
}

// Swept returns a channel that is closed when the next sweep has deleted rows.
func (s *Sweeper) Swept() <-chan struct{} { return s.swept.Next() }

// Run deletes the rows of copies that left, found by seek after each change
// and after the start, and gives their bytes back to the file system, and those of deleted keys.
func (s *Sweeper) Run(ctx context.Context) {
	// A restart may fall into a move. And the first rest gives the boot a head start: the
	// seeks read a fifth of the tables if the kernel has none in its cache.
	s.awaitDepartures(ctx)
	for retry := sweepRetry; ctx.Err() == nil; {
		moved := s.Replica.Moved()
		err := s.Once(ctx)
		if err == nil {
			err = s.reclaimUntil(ctx, moved)
		}
		if errors.Is(err, store.ErrReplaced) {
			wake.Sleep(ctx, sweepRetry)
			continue
		}
		if err != nil && ctx.Err() == nil {
			s.Log.Warn("rows that left or were deleted stay for now", "reason", s.Replica.Check(err))
			wake.Sleep(ctx, retry)
			retry = min(2*retry, DepartureWait)
			continue
		}
		retry = sweepRetry
		s.awaitDepartures(ctx)
	}
}

// reclaimUntil gives bytes back, at once and then from time to time, until the next change or
// a move. It also has idle tables shrunk.
func (s *Sweeper) reclaimUntil(ctx context.Context, moved <-chan struct{}) error {
	for {
		if err := s.Store.Reclaim(ctx, s.Replica.Short()); err != nil || s.departing() {
			return err
		}
		if err := shrinkUntil(ctx, moved, s.Store.Shrink); err != nil {
			return err
		}
		if wake.Await(ctx, moved, reclaimEvery+rand.N(MinDelay)) {
			return nil
		}
	}
}

// shrinkUntil stops a shrink at the next change, since a sweep is more urgent.
func shrinkUntil(ctx context.Context, moved <-chan struct{}, shrink func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-moved:
			cancel()
		case <-ctx.Done():
		}
	}()
	return shrink(ctx)
}

// awaitDepartures waits for the last of the shards that leave one after the other, within
// bounds. A sweep merges tables, however few rows have left: beside a move it would cost more
// than the move.
func (s *Sweeper) awaitDepartures(ctx context.Context) {
	for begin := time.Now(); wake.Sleep(ctx, MinDelay+rand.N(MinDelay)); {
		moved := s.Replica.Moved()
		if left := MaxDelay - time.Since(begin); !s.departing() || left <= 0 || !wake.Await(ctx, moved, min(DepartureWait, left)) {
			return
		}
	}
}

// departing says whether shards are being pulled from here, or will be.
func (s *Sweeper) departing() bool {
	view := s.Replica.View()
	for id := range shard.ID(view.Shards()) {
		if status := view.Shard(id).Status; status == migrate.Leaving || status == migrate.BePulling {
			return true
		}
	}
	return false
}

// Once deletes everything that is garbage now.
func (s *Sweeper) Once(ctx context.Context) error {
	var dead [][]byte
	err := s.Replica.Read(func(view *machine.View, r *store.View) { dead = machine.Garbage(r, view) })
	if err != nil {
		return err
	}
	var from []byte
	for more := len(dead) > 0; more && ctx.Err() == nil; {
		began := time.Now()
		if _, from, err = s.Store.DeletePrefixes(dead, from, sweepRows); err != nil {
			return err
		}
		more = from != nil && wake.Sleep(ctx, max(sweepPause, sweepShare*time.Since(began)))
	}
	if len(dead) > 0 {
		s.swept.Wake()
	}
	return nil
}
