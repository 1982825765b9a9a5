package snapshot

import (
	"math"
	"sync"
	"time"

	"shardkv/internal/diskspace"
)

const (
	// catchUpFactor bounds the log while a follower catches up, in TrailingBytes. It may
	// grow as large as a snapshot that is sent: the longer that takes, the more comes meanwhile.
	catchUpFactor = 4
	// catchUpGrace is how long its receiver has at least to catch up afterwards.
	catchUpGrace = 10 * time.Second

	// With less than tightDisk free, a log keeps only one in tightPart of TrailingBytes.
	tightDisk, tightPart = 2 * diskspace.Reserve, 8
)

// transfers tracks the snapshots that are being sent or whose receivers are catching up.
type transfers struct {
	mu      sync.Mutex
	exports map[*Export]time.Time // until when; zero: still being sent
}

func (s *transfers) start(e *Export) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.exports == nil {
		s.exports = map[*Export]time.Time{}
	}
	e.index, e.began = e.from.c.Machine.Applied().Index, time.Now()
	s.exports[e] = time.Time{}
}

// end gives the receiver as long to catch up as the transfer took.
func (s *transfers) end(e *Export) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.exports[e] = time.Now().Add(max(catchUpGrace, time.Since(e.began)))
}

// oldest returns the lowest index being sent, math.MaxUint64 if none is, and the largest size.
func (s *transfers) oldest(now time.Time) (index uint64, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	index = math.MaxUint64
	for e, until := range s.exports {
		if !until.IsZero() && now.After(until) {
			delete(s.exports, e)
			continue
		}
		index, size = min(index, e.index), max(size, e.size.Load())
	}
	return index, size
}

// TrailingBytes returns how much log stays behind a checkpoint for followers that are away. On a
// small disk, the full amount for each of several groups would leave no room for moves.
func (s *Store) TrailingBytes() int64 {
	sending, _ := s.transfers.oldest(time.Now())
	// Below the reserve, CompactLimit keeps nothing further for live followers.
	if sending == math.MaxUint64 && !s.hasFree(tightDisk) && s.hasFree(diskspace.Reserve) {
		return s.c.TrailingBytes / tightPart
	}
	return s.c.TrailingBytes
}

// CompactLimit returns how far a log that ends at last may be compacted, at most to hi. Within
// a bound, and if the disk has room, it keeps what slow followers and receivers of snapshots
// need next. Otherwise they would need another snapshot.
func (s *Store) CompactLimit(hi, last uint64) uint64 {
	index, size := s.transfers.oldest(time.Now())
	if index = min(index, s.c.Slowest()); index > hi || !s.hasFree(diskspace.Reserve) {
		return hi
	}
	most := s.c.Log.Sizes().Trailing(last, s.retained(size))
	return min(hi, max(max(index, 1)-1, last-min(last, most)))
}

// retained is the most log, in bytes, that is kept for the receiver of a snapshot of this size.
func (s *Store) retained(size int64) int64 { return max(catchUpFactor*s.c.TrailingBytes, size) }

// Late reports whether a quarter of the retained log has been written since the export began.
// At the throttled rate, the log could then be compacted past the snapshot before it is
// installed.
func (e *Export) Late() bool {
	last, err := e.from.c.Log.LastIndex()
	since := last - min(last, e.index)
	return err == nil && e.from.c.Log.Sizes().Trailing(since, e.from.retained(e.size.Load())/4) < since
}
