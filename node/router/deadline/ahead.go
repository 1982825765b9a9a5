package deadline

import "time"

const (
	shortestPause = 10 * time.Millisecond
	longestPause  = 250 * time.Millisecond
)

// Ahead is what a request has seen of the long transactions that hold its keys. Each refusal
// carries a number that changes while they advance. The zero value has seen none.
type Ahead struct {
	mark         int
	since, moved time.Time
}

// Observe takes the number of a refusal, and says whether the request gets more time.
func (a *Ahead) Observe(mark int) bool {
	now := time.Now()
	switch {
	case a.since.IsZero():
		*a = Ahead{mark, now, now}
	case mark != a.mark:
		a.mark = mark
		a.moved = now
		return a.Waited() < MaxBehind
	}
	return false
}

// Waited returns the time since the first refusal.
func (a *Ahead) Waited() time.Duration {
	if a.since.IsZero() {
		return 0
	}
	return time.Since(a.since)
}

// Pause returns how long to wait before the next try, or 0 if nothing is ahead. It grows with the
// wait, so that many clients do not slow the holder down.
func (a *Ahead) Pause() time.Duration {
	if a.since.IsZero() {
		return 0
	}
	return min(max(a.Waited()/8, shortestPause), longestPause)
}

// Stalled returns the time since the number last changed.
func (a *Ahead) Stalled() time.Duration { return time.Since(a.moved) }
