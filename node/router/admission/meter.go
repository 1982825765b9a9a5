package admission

import (
	"sync/atomic"
	"time"

	"shardkv/internal/shard"
)

// meter measures the latency of messages in periods, so that a limit changes no faster than its effect shows.
//
// A period has two halves, or epochs. Each lasts until the messages that were under way at its start
// are back. The first only clears those away, since they left under the last limit. The second is measured.
type meter struct {
	epoch    atomic.Uint32
	underWay [2]atomic.Int64 // by the epoch in which they left
	slowest  atomic.Int64    // a time.Duration
	heardAt  atomic.Int64    // of the last answer, as a time.Duration since created
	created  time.Time
	until    time.Time // the second half lasts at least so long, since answers come in bursts
}

// restart forgets what was measured while nobody looked.
func (m *meter) restart() {
	m.slowest.Store(0)
	m.heardAt.Store(int64(time.Since(m.created)))
}

func (m *meter) silentFor() time.Duration {
	return time.Since(m.created) - time.Duration(m.heardAt.Load())
}

// advance returns the latency of a period's slowest message, if a period has ended. It is called by
// one goroutine at a time.
func (m *meter) advance() (latency time.Duration, ended bool) {
	next := m.epoch.Load() + 1
	if m.underWay[next%2].Load() > 0 || time.Now().Before(m.until) {
		return 0, false
	}
	m.epoch.Store(next)
	latency = time.Duration(m.slowest.Swap(0))
	if next%2 == 1 {
		m.until = time.Now().Add(min(latency, maxTarget))
		return 0, false
	}
	return latency, true
}

// sample is a message in one meter. The zero value is in none.
type sample struct {
	meter *meter
	epoch uint32
}

func (m *meter) begin() sample {
	epoch := m.epoch.Load() % 2
	m.underWay[epoch].Add(1)
	return sample{m, epoch}
}

func (s sample) end(latency time.Duration) {
	m := s.meter
	if m == nil {
		return
	}
	for slowest := m.slowest.Load(); int64(latency) > slowest; slowest = m.slowest.Load() {
		m.slowest.CompareAndSwap(slowest, int64(latency))
	}
	m.underWay[s.epoch].Add(-1)
}

// Timing is a message on its way.
type Timing struct {
	start   time.Time
	samples [2]sample
}

// Time notes that a message leaves. Its latency counts from queuedAt, unless that is zero. End must follow.
func (c *Controller) Time(group shard.GID, class Class, queuedAt time.Time) Timing {
	t := Timing{start: queuedAt}
	if queuedAt.IsZero() {
		t.start = time.Now()
	}
	switch class {
	case Unmetered:
	case Queries:
		t.samples[0] = c.gate(gateKey{group, Reads}).meter.begin()
		t.samples[1] = c.gate(gateKey{group, Writes}).meter.begin()
	default:
		t.samples[0] = c.gate(gateKey{group, class}).meter.begin()
	}
	return t
}

// End notes that the message is over. One without an answer says nothing of the load.
func (t Timing) End(answered bool) {
	now := time.Now()
	for _, s := range t.samples {
		if s.meter == nil || !answered {
			s.end(0)
			continue
		}
		s.meter.heardAt.Store(int64(now.Sub(s.meter.created)))
		s.end(now.Sub(t.start))
	}
}
