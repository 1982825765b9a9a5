package admission

import (
	"slices"
	"time"
)

const (
	// minLimit is the weight that a gate always lets through.
	minLimit = 1024
	// maxGrowth bounds the factor by which a period raises the limit.
	maxGrowth = 2
	// overshoot makes the limit pass its target, and so be halved again and again. That drains the
	// group's queue, without which a long queue would look like a slow group.
	overshoot = 1.1
	// baseFactor is how much longer than at its best a slow group may take.
	baseFactor = 1.5
	// overloadedFor is so many periods. An overloaded group has its limit halved more often.
	overloadedFor = 6
)

// limiter chooses the limit of a gate, as congestion control does for a connection.
type limiter struct {
	target  time.Duration // the latency that any group may have
	ceiling time.Duration // the latency that no group may exceed

	recent     []time.Duration // the latencies of the last periods
	overloaded int             // counts down the periods after one that has had too much
}

// onlySlow says whether the group is slow, and has lately shown no sign that its load is the cause.
func (l *limiter) onlySlow() bool {
	return l.overloaded == 0 && len(l.recent) > 0 && slices.Min(l.recent) > l.target
}

func (l *limiter) reset() {
	l.recent = nil
	l.overloaded = 0
}

// next returns the limit after a period whose slowest message had some latency, or 0 if it had none.
// It grows only if it has made requests wait.
func (l *limiter) next(limit int64, latency time.Duration, waited bool) int64 {
	allowed := l.allow(latency)
	if latency > allowed {
		l.overloaded = overloadedFor
		return max(limit/2, minLimit)
	}
	if !waited {
		return limit
	}
	growth := overshoot * float64(allowed) / float64(max(latency, 1))
	return int64(float64(limit) * min(growth, maxGrowth))
}

// allow notes a period's latency, and returns the most that counts as no overload. A group that
// is slow however little it has to do, such as on a slow disk, needs more work under way and not less.
func (l *limiter) allow(latency time.Duration) time.Duration {
	if latency == 0 {
		return l.target
	}
	const periods = 3
	l.overloaded = max(l.overloaded-1, 0)
	l.recent = append(l.recent[max(len(l.recent)-periods+1, 0):], latency)
	base := slices.Min(l.recent)
	return min(max(l.target, time.Duration(baseFactor*float64(base))), l.ceiling)
}
