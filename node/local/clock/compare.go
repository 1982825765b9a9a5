package clock

import (
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/logtime"
)

// sample is another node's clocks.
type sample struct {
	time      int64 // the steady one
	confirmed bool
	wall      int64
	latest    logtime.Latest
}

func (r reading) sample() sample { return sample{r.steady, r.confirmed, r.wall, r.latest} }

// after returns what the clocks show so much later.
func (s sample) after(d time.Duration) sample {
	s.time += d.Milliseconds()
	s.wall += d.Milliseconds()
	return s
}

// compare takes the samples of those that answered, out of so many other nodes.
// Without a quorum of the cluster, those may all be a minority that is cut off.
func (s *Steady) compare(samples []sample, asked int, quorum bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.catchUp()
	for _, other := range samples {
		s.latest = s.latest.Merge(other.latest)
	}
	own := s.update()
	walls := []int64{own.wall}
	for _, other := range samples {
		walls = append(walls, other.wall)
	}
	agreed, ok := agreedTime(own, samples, walls, asked)
	wall, wallsAgree := majority(walls, asked)
	wallsAgree = wallsAgree && s.latest.Time != 0 // Below cluster version 9, samples lack the wall clock.
	// A node that starts cannot wait for a quorum, since its offset must fit the time that it takes.
	if ok && wallsAgree && (quorum || !own.confirmed) {
		s.latest.Offset = s.latest.Offset.Corrected(max(agreed, s.latest.Time), wall)
	}
	// A confirmed clock moves only to its own wall clock, so a wrong time cannot spread to it.
	if ok && (!own.confirmed || near(agreed, own.wall+s.latest.Offset.Millis)) {
		s.base += agreed - own.steady
		s.confirmed = true
	}
	if wallsAgree && quorum {
		s.followIfShared(wall)
	}
}

// followIfShared follows a lasting jump if it has led to the time of most wall clocks. s.mu is held.
func (s *Steady) followIfShared(mostWalls int64) {
	r := s.update()
	s.outvoted = !near(mostWalls, r.wall)
	if !s.outvoted && r.jumpAge >= followAfter {
		s.base += r.target - r.steady
	}
}

// agreedTime returns the cluster's time, if the samples show it. That is the time of a majority.
// But nodes that start during a jump must not outvote those that ran before it.
func agreedTime(own reading, samples []sample, walls []int64, asked int) (agreed int64, ok bool) {
	var confirmed []int64
	for _, s := range samples {
		if s.confirmed {
			confirmed = append(confirmed, s.time)
		}
	}
	switch {
	case own.confirmed:
		return majority(append(confirmed, own.steady), asked)
	case len(confirmed) > 0:
		agreed = lowerMedian(append(confirmed, own.target))
		return agreed, countNear(confirmed, agreed) > 0
	}
	wall, ok := majority(walls, asked)
	return own.latest.Resume(wall), ok
}

// majority returns the time that most clocks show, out of this node's and so many others.
func majority(times []int64, others int) (agreed int64, ok bool) {
	agreed = lowerMedian(times)
	return agreed, countNear(times, agreed) > (others+1)/2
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
