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

// shortage describes a snapshot that did not fit.
type shortage struct {
	index      uint64
	free, need int64
	until      time.Time // up to then, later snapshots are taken to need as much
}

// admit returns the free bytes, or ErrNoRoom if they are too few for a snapshot of that size.
func (s *Store) admit(index uint64, size int64) (int64, error) {
	free, _, err := s.c.Space(s.c.Dir)
	if err != nil {
		return 0, err
	}
	next := shortage{index: index, free: free, need: diskspace.ForCopy(size)}
	if last := s.shortage.Load(); last != nil && time.Now().Before(last.until) {
		next.need = max(next.need, last.need)
		next.until = last.until
	}
	if free < next.need {
		s.shortage.Store(&next)
		return 0, fmt.Errorf("%w: %s has %d MiB free, %d MiB are needed", ErrNoRoom, s.c.Dir, free>>20, next.need>>20)
	}
	s.shortage.Store(nil)
	return free, nil
}

// ranOut records that a snapshot took all the space that there was.
func (s *Store) ranOut(in *incoming) error {
	s.shortage.Store(&shortage{
		index: in.meta.Index, free: in.free, need: diskspace.ForCopy(in.free - diskspace.Reserve),
		until: time.Now().Add(retryFactor * time.Since(in.began)),
	})
	return fmt.Errorf("%w: %s had %d MiB free, which was not enough", ErrNoRoom, s.c.Dir, in.free>>20)
}

func (s *Store) hasFree(bytes int64) bool {
	free, _, err := s.c.Space(s.c.Dir)
	return err == nil && free >= bytes
}

// Shortfall returns how many more free bytes the last snapshot needed; 0 if it was admitted, or
// the machine has caught up without it.
func (s *Store) Shortfall() int64 {
	last := s.shortage.Load()
	if last == nil || s.c.Machine.Applied().Index >= last.index {
		return 0
	}
	return last.need - last.free
}
