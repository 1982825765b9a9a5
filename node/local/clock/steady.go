// Package clock keeps short jumps of a host's wall clock away from log time, which can never
// be taken back. Times are ms since the Unix epoch.
//
// Each node keeps a steady clock, which its leaders stamp and its voters compare. It equals the
// wall clock until that jumps. Then it advances by the monotonic clock until the jump ends or has
// lasted ten minutes. Nothing is stored: a node that starts takes the time from those that run,
// and a whole cluster that starts believes its wall clocks.
package clock

import (
	"slices"
	"sync"
	"time"

	"shardkv/internal/kv"
)

// followAfter is how long a jump must last before it counts as a correction.
const followAfter = 10 * time.Minute

// Steady is a wall clock without its short jumps.
type Steady struct {
	wall    func() int64
	started time.Time

	mu        sync.Mutex
	base      int64     // the steady time at started
	jump      int64     // wall clock less steady time; 0 if they agree
	jumped    time.Time // since when the jump has had about this size
	lag       int64     // see noteLag
	inUse     bool      // before the cluster serves, every jump is followed
	confirmed bool      // the cluster has agreed with it
}

// NewSteady starts at the wall clock.
func NewSteady(wall func() int64) *Steady {
	return &Steady{wall: wall, started: time.Now()}
}

// reading is the state of a Steady at one moment.
type reading struct {
	steady, wall int64
	jumpAge      time.Duration
	confirmed    bool
}

// Now returns the steady time.
func (s *Steady) Now() int64 { return s.read().steady }

// Step returns how far the wall clock has jumped ahead of the steady time, or 0.
func (s *Steady) Step() int64 {
	r := s.read()
	return max(0, r.wall-r.steady)
}

// Earliest returns the lesser of the steady time and the wall clock. During a jump either may
// be right, so only what precedes both is certainly past. It adds this host's lag.
func (s *Steady) Earliest() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.update()
	return min(r.steady, r.wall) + s.lag
}

// noteLag takes how far this host's wall clock is behind most others. A host that lags must not
// take log time to be ahead. A larger distance than a leader may have is ignored, since it may be
// the others that are wrong.
func (s *Steady) noteLag(lag int64) {
	if lag < 0 || lag > farAhead {
		lag = 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lag = lag
}

func (s *Steady) read() reading {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.update()
}

// update compares the wall clock with the monotonic one. s.mu is held.
func (s *Steady) update() reading {
	wall := s.wall()
	now := time.Now()
	steady := s.base + now.Sub(s.started).Milliseconds()
	jump := wall - steady
	if !near(jump, s.jump) {
		s.jump, s.jumped = jump, now
	}
	age := now.Sub(s.jumped)
	if s.inUse && !near(jump, 0) && age < followAfter {
		return reading{steady, wall, age, s.confirmed}
	}
	s.base += jump
	s.jump = 0
	return reading{wall, wall, 0, s.confirmed}
}

// use makes the clock ignore short jumps from now on.
func (s *Steady) use() reading {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.update()
	s.inUse = true
	return r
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

// sample is another node's steady clock.
type sample struct {
	time      int64
	confirmed bool
}

// compare takes the samples of those that answered, out of so many other nodes.
func (s *Steady) compare(samples []sample, asked int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.update()
	agreed, ok := agreedTime(own, samples, asked)
	// A confirmed clock moves only to its own wall clock, so a wrong time cannot spread to it.
	if ok && (!own.confirmed || near(agreed, own.wall)) {
		s.base += agreed - own.steady
		s.confirmed = true
	}
}

// agreedTime returns the cluster's time, if the samples show it. That is the time of a majority.
// But nodes that start during a jump must not outvote those that ran before it.
func agreedTime(own reading, samples []sample, asked int) (agreed int64, ok bool) {
	all := []int64{own.steady}
	var confirmed []int64
	for _, s := range samples {
		all = append(all, s.time)
		if s.confirmed {
			confirmed = append(confirmed, s.time)
		}
	}
	if !own.confirmed && len(confirmed) > 0 {
		agreed = lowerMedian(append(confirmed, own.wall))
		return agreed, countNear(confirmed, agreed) > 0
	}
	if own.confirmed {
		all = append(confirmed, own.steady)
	}
	agreed = lowerMedian(all)
	return agreed, countNear(all, agreed) > (asked+1)/2
}

// lowerMedian believes the earlier of two clocks, since that error can be corrected.
func lowerMedian(times []int64) int64 {
	return slices.Sorted(slices.Values(times))[(len(times)-1)/2]
}

func countNear(times []int64, to int64) (n int) {
	for _, t := range times {
		if near(t, to) {
			n++
		}
	}
	return n
}

func near(a, b int64) bool { return max(a-b, b-a) <= kv.ClockTolerance }
