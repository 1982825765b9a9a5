package contention

import (
	"math"
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// Times are in ms.
const (
	averageOver = 1000
	latencyFor  = 60_000 // a group that is not used for so long is forgotten
	medianEvery = 50
	failedFor   = 1000

	// A group is late if it takes lateFactor times as long as the median group, and lateMargin more.
	lateFactor = 2.5
	lateMargin = 1

	silenceFactor = 4 // the steps of two commits
	minSilence    = 10
	maxSilence    = 50

	timeoutFactor = 8
	minTimeout    = 200
	// MaxTimeout bounds Latencies.Timeout. After so long, participants begin to abort the commit themselves.
	MaxTimeout = 2000
)

// Latencies finds the groups that answer steps later than the others. The comparison is with the
// median, so a cluster that is overloaded as a whole goes on sharing its commits.
type Latencies struct {
	groups      map[shard.GID]latency
	failedUntil table[shard.GID, int64]
	median      float64
	medianAt    int64
}

type latency struct {
	average float64
	notedAt int64
}

// NoteAnswer records how long a step took. Answers are weighted by the time that they cover,
// or the many quick ones between two stalls would hide the stalls.
func (l *Latencies) NoteAnswer(gid shard.GID, took float64, now int64) {
	last, known := l.groups[gid]
	weight := 1.0
	if known {
		weight = min(took, float64(max(now-last.notedAt, 0)), averageOver) / averageOver
	}
	l.set(gid, last.average+weight*(took-last.average), now)
}

// NoteFailure makes a group late that has failed a step for a reason other than contention.
// It stays late at least until its next step can time out.
func (l *Latencies) NoteFailure(gid shard.GID, now int64) {
	l.failedUntil.set(gid, now+max(failedFor, int64(l.Timeout())))
}

func (l *Latencies) set(gid shard.GID, average float64, now int64) {
	if l.groups == nil {
		l.groups = map[shard.GID]latency{}
	}
	l.groups[gid] = latency{average, now}
	if now/medianEvery != l.medianAt/medianEvery {
		l.updateMedian(now)
	}
}

func (l *Latencies) updateMedian(now int64) {
	var averages []float64
	for gid, g := range l.groups {
		if now-g.notedAt > latencyFor {
			delete(l.groups, gid)
		} else {
			averages = append(averages, g.average)
		}
	}
	slices.Sort(averages)
	l.median = averages[(len(averages)-1)/2]
	l.medianAt = now
}

// Late returns the slowest of a batch's participants if that one is late, and otherwise 0.
func (l *Latencies) Late(shares []txn.Share, home shard.GID, now int64) (late shard.GID) {
	limit := lateFactor*l.median + lateMargin
	for i := range shares {
		gid := shares[i].Group
		average := l.groups[gid].average
		if now < l.failedUntil.entries[gid] {
			average = math.Inf(1)
		}
		if gid != home && average > limit {
			late = gid
			limit = average
		}
	}
	return late
}

// Timeout returns how long to wait for a group that is not late before giving it up.
func (l *Latencies) Timeout() float64 {
	return min(max(timeoutFactor*l.median, minTimeout), MaxTimeout)
}

// UsualSilence returns the time between two answers of a healthy group that is in steady use.
func (l *Latencies) UsualSilence() float64 {
	return min(max(silenceFactor*l.median, minSilence), maxSilence)
}
