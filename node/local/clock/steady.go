// Package clock keeps short jumps of a host's wall clock away from log time, which can never
// be taken back. Times are ms since the Unix epoch.
//
// Each node keeps a steady clock, which its leaders stamp and its voters compare. It equals the
// wall clock plus the cluster's offset until the wall clock jumps. Then it advances by the monotonic
// clock until the jump ends, has become part of the offset, or has lasted ten minutes on most hosts.
//
// Only the groups' logs store anything. A node that starts takes the time from those that run,
// and a whole cluster that starts believes its wall clocks unless its logs are ahead of them.
package clock

import (
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"shardkv/internal/logtime"
)

// followAfter is how long a jump must last before it counts as a correction.
const followAfter = 10 * time.Minute

// Steady is a wall clock without its short jumps.
type Steady struct {
	wall    func() int64
	started time.Time
	// comparing allows one comparison at a time, so that old samples cannot undo what newer ones have shown.
	comparing *semaphore.Weighted

	mu        sync.Mutex
	base      int64     // the steady time at started
	jump      int64     // reading.target less steady time; 0 if they agree
	jumped    time.Time // since when the jump has had about this size
	lag       int64     // see noteLag
	inUse     bool      // before the cluster serves, every jump is followed
	confirmed bool      // the cluster has agreed with it
	outvoted  bool      // most hosts' wall clocks differed from this one when they last agreed
	latest    logtime.Latest
}

// NewSteady starts at the wall clock.
func NewSteady(wall func() int64) *Steady {
	return &Steady{wall: wall, started: time.Now(), comparing: semaphore.NewWeighted(1)}
}

// reading is the state of a Steady at one moment.
type reading struct {
	steady, wall int64
	target       int64 // the wall clock plus the offset
	jumpAge      time.Duration
	confirmed    bool
	outvoted     bool
	latest       logtime.Latest
}

// Now returns the steady time.
func (s *Steady) Now() int64 { return s.read().steady }

// Offset returns how far the steady time is ahead of most hosts' clocks.
func (s *Steady) Offset() logtime.Offset {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest.Offset
}

// Step returns how far the wall clock has jumped ahead of the steady time, or 0.
func (s *Steady) Step() int64 {
	r := s.read()
	return max(0, r.target-r.steady)
}

// Earliest returns the lesser of the steady time, without the offset, and the wall clock. During a jump
// either may be right, so only what precedes both is certainly past. It adds this host's lag.
func (s *Steady) Earliest() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.update()
	return min(r.latest.Offset.ToWall(r.steady), r.wall) + max(0, s.lag)
}

// noteLag takes how far this host's wall clock is behind the two middle ones of the cluster, and
// returns its lag. A host that lags must not take log time to be ahead.
//
// If a stopped node leaves the median open, the lag stays as near as it can to what it was. A larger
// distance than a leader may have is ignored, since it may be the others that are wrong.
func (s *Steady) noteLag(lower, upper int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lag = min(max(s.lag, lower), upper)
	if max(s.lag, -s.lag) > farAhead {
		s.lag = 0
	}
	return s.lag
}

func (s *Steady) read() reading {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.update()
}

// update compares the wall clock with the monotonic one. s.mu is held.
func (s *Steady) update() reading {
	r := reading{wall: s.wall(), confirmed: s.confirmed, outvoted: s.outvoted, latest: s.latest}
	now := time.Now()
	r.steady = s.base + now.Sub(s.started).Milliseconds()
	r.target = r.wall + s.latest.Offset.Millis
	jump := r.target - r.steady
	if !near(jump, s.jump) {
		s.jump, s.jumped = jump, now
	}
	age := now.Sub(s.jumped)
	// From cluster version 9 on, the nodes know each other's wall clocks, and only compare follows a jump.
	if s.inUse && !near(jump, 0) && (age < followAfter || s.latest.Time != 0) {
		r.jumpAge = age
		return r
	}
	s.base += jump
	s.jump = 0
	r.steady = r.target
	return r
}

// use makes the clock ignore short jumps from now on, and tells it what some logs hold.
func (s *Steady) use(latest logtime.Latest) reading {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.update()
	s.inUse = true
	s.latest = s.latest.Merge(latest)
	s.catchUp()
	return s.update()
}

// catchUp moves the steady time to a log time that is far ahead, so that this runs on. s.mu is held.
func (s *Steady) catchUp() {
	r := s.update()
	least := s.latest.Time
	if !s.confirmed && s.latest.Offset.Millis != 0 {
		least = s.latest.Resume(r.wall)
	}
	if least-r.steady > logtime.MaxSkew {
		s.base += least - r.steady
	}
}

// resume adds the time for which the host was suspended, which the monotonic clock leaves out.
func (s *Steady) resume(suspended time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.update()
	if s.jump > 0 { // a short suspension has been followed already
		s.base += suspended.Milliseconds()
	}
}
