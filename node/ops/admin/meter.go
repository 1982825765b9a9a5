package admin

import (
	"context"
	"slices"
	"sync"
	"time"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/base/wake"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/peers/topology"
)

const (
	sampleEvery = 2 * time.Second
	// After a sample, Run waits sampleRest times as long as it took, to spare a large cluster.
	sampleRest = 10
	// maxRest keeps several samples in the window even if one of them was slow.
	maxRest = 6 * time.Second
	// rateWindow spans several batches of shards, so that the pauses between them count.
	rateWindow = time.Minute
	// stallAfter is how long the bytes left may stay the same before the rate is unknown.
	stallAfter = 10 * time.Second
	// Sizes are estimates, so an early drop by less than one part in noisePart is no progress yet.
	noisePart = 20
)

// Run measures how fast the plan shrinks while this node leads the ctrler, until ctx ends.
// A single status could not tell that.
func (a *Service) Run(ctx context.Context) {
	var rest time.Duration
	for wake.Sleep(ctx, rest+wake.Together(sampleEvery)) {
		start := time.Now()
		t := a.peers.Table()
		if t.Leaders[0] == a.id.Node() && (copying(t, a.peers.Registry().Layout) || a.copyRate(start).total() > 0) {
			a.sample(ctx)
		}
		rest = min(sampleRest*time.Since(start), maxRest)
	}
}

// copying says whether data is being copied. It also asks the layout, since small shards move
// so quickly that no report may show them.
func copying(t *topology.Table, l layout.Layout) bool {
	if !l.Paused && (l.Filling || len(l.Leaving) > 0 || len(l.Draining) > 0) {
		return true
	}
	for gid := range t.Holders {
		leader, led := leaderOf(t, gid)
		if led && (leader.States[migrate.Pulling] > 0 || l.Groups[gid] != nil && hasNonVoter(leader.Servers)) {
			return true
		}
	}
	return false
}

func (a *Service) sample(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, api.StatusBudget)
	defer cancel()
	now := time.Now()
	left := a.gatherWork(ctx).bytesLeft(a.peers.Config(), a.peers.Name)
	a.shardMeter.add(now, left.Shards)
	a.replicaMeter.add(now, left.Replicas)
}

// meter keeps the recent samples of the bytes left.
type meter struct {
	mu      sync.Mutex
	samples []sample
}

type sample struct {
	at   time.Time
	left int64
}

func (m *meter) add(now time.Time, left int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.samples = append(m.samples, sample{now, left})
	if left == 0 { // The next plan may go at another rate.
		m.samples = nil
	}
	m.expire(now)
}

// rate returns bytes a second, or 0 if unknown. It counts from the highest sample, since a plan can grow.
func (m *meter) rate(now time.Time) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.expire(now)
	if len(m.samples) == 0 {
		return 0
	}
	var peak sample
	for _, s := range m.samples {
		if s.left >= peak.left { // The wait before the first copy does not count.
			peak = s
		}
	}
	last := m.samples[len(m.samples)-1]
	same := slices.IndexFunc(m.samples, func(s sample) bool { return s.left == last.left })
	if !last.at.After(peak.at) || last.at.Sub(m.samples[same].at) > stallAfter {
		return 0
	}
	if peak.left-last.left < peak.left/noisePart && last.at.Sub(peak.at) < stallAfter {
		return 0
	}
	// Moves start fast and then yield to clients, so the later half counts alone if it is slower.
	middle := peak
	for _, s := range m.samples {
		if last.at.Sub(s.at) >= last.at.Sub(peak.at)/2 {
			middle = s
		}
	}
	if recent := last.rateSince(middle); recent > 0 {
		return min(recent, last.rateSince(peak))
	}
	return last.rateSince(peak)
}

func (s sample) rateSince(earlier sample) int64 {
	return int64(float64(earlier.left-s.left) / s.at.Sub(earlier.at).Seconds())
}

func (m *meter) expire(now time.Time) {
	m.samples = slices.DeleteFunc(m.samples, func(s sample) bool { return now.Sub(s.at) > rateWindow })
}
