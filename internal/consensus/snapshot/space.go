package snapshot

import (
	"errors"
	"fmt"
	"time"

	"shardkv/internal/diskspace"
)

// retryFactor is how many times as long as a copy took to run out of space the next one waits,
// unless more is free. Each attempt makes the disk short for all groups of the node.
const retryFactor = 20

// ErrNoRoom means that a snapshot would use up diskspace.Reserve.
var ErrNoRoom = errors.New("no room for a snapshot")

// senderSlack is how much space a sender that is below its reserve may lose during a copy.
const senderSlack = 64 << 20

// shortage describes a snapshot that did not fit.
type shortage struct {
	index uint64
	need  int64     // free bytes, by its announced size
	guess int64     // free bytes, by where a copy ran out; 0 if none did
	until time.Time // up to then, later snapshots are taken to need the guess
}

// admit returns the free bytes, or ErrNoRoom if they are too few for the announced size.
func (s *Store) admit(in *incoming) (int64, error) {
	free, _, err := s.c.Space(s.c.Dir)
	if err != nil {
		return 0, err
	}
	next := shortage{index: in.meta.Index, need: diskspace.ForCopy(in.size)}
	if last := s.shortage.Load(); last != nil && time.Now().Before(last.until) {
		next.guess = last.guess
		next.until = last.until
	}
	need := max(next.need, next.guess)
	if free < need {
		if !in.optional {
			s.shortage.Store(&next)
		}
		return 0, fmt.Errorf("%w: %s has %d MiB free, %d MiB are needed", ErrNoRoom, s.c.Dir, free>>20, need>>20)
	}
	s.shortage.Store(nil)
	return free, nil
}

// ranOut records that a snapshot took all the space that there was.
func (s *Store) ranOut(in *incoming) error {
	if !in.optional {
		s.overruns.Add(1)
		s.shortage.Store(&shortage{
			index: in.meta.Index, need: diskspace.ForCopy(in.size), guess: diskspace.ForCopy(in.free - diskspace.Reserve),
			until: time.Now().Add(retryFactor * time.Since(in.began)),
		})
	}
	return fmt.Errorf("%w: %s had %d MiB free, which was not enough", ErrNoRoom, s.c.Dir, in.free>>20)
}

func (s *Store) hasFree(bytes int64) bool {
	free, _, err := s.c.Space(s.c.Dir)
	return err == nil && free >= bytes
}

// Shortfall says whether the last snapshot did not fit and is still needed, and how many bytes it
// lacks now. The owner may delete the replica's data for them. So a single copy that ran out does
// not count: something else may have taken the space for a moment.
func (s *Store) Shortfall() (bytes int64, refused bool) {
	last := s.shortage.Load()
	if last == nil || s.c.Machine.Applied().Index >= last.index {
		return 0, false
	}
	free, _, err := s.c.Space(s.c.Dir)
	if err != nil || s.incoming.Load() != nil { // A part of the copy may still be on the disk.
		return 0, true
	}
	need := last.need
	if s.overruns.Load() > 1 {
		need = max(need, last.guess)
	}
	return max(need-free, 0), true
}

// checkSpace ends an export while the sender's disk is filling up, since it keeps overwritten and
// deleted rows from being freed. A disk that was short before may still send, to get rid of the replica.
func (e *Export) checkSpace() error {
	if e.read-e.checked < spaceCheckBytes {
		return nil
	}
	e.checked = e.read
	if !e.from.hasFree(min(diskspace.Reserve, e.free-senderSlack)) {
		return fmt.Errorf("%w: %s has filled up while it was sent", ErrNoRoom, e.from.c.Dir)
	}
	return nil
}
