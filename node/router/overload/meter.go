package overload

import (
	"sync/atomic"
	"time"

	"shardkv/internal/shard"
)

// meter measures the latency of messages in periods, so that a limit changes no faster than its effect shows.
//
// A period has two halves, or epochs. Each lasts until the messages that were under way at its start
// are back. The first only clears those away, since they left under the last limit. It also waits for those
// that were still in a send queue. The second is measured.
type meter struct {
	epoch    atomic.Uint32
	underWay [2]atomic.Int64 // by the epoch in which they left
	slowest  atomic.Int64    // a time.Duration
	flight   atomic.Int64    // the longest without the time in a send queue
	until    time.Time       // the present half lasts at least so long
}

// restart forgets what was measured while nobody looked.
func (m *meter) restart() {
	m.slowest.Store(0)
	m.flight.Store(0)
}

// advance returns the longest latency and flight of a period, if a period has ended. The second half
// lasts at least as long as the first's slowest message, up to target, since answers come in bursts.
// It is called by one goroutine at a time.
func (m *meter) advance(target time.Duration) (latency, flight time.Duration, ended bool) {
	next := m.epoch.Load() + 1
	if m.underWay[next%2].Load() > 0 || time.Now().Before(m.until) {
		return 0, 0, false
	}
	m.epoch.Store(next)
	latency = time.Duration(m.slowest.Swap(0))
	flight = time.Duration(m.flight.Swap(0))
	if next%2 == 1 {
		m.until = time.Now().Add(min(latency, target))
		return 0, 0, false
	}
	const most = 5 // targets, since a stall says little of the next period
	m.until = time.Now().Add(min(latency-flight, most*target))
	return latency, flight, true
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
	raise(&m.slowest, latency)
	m.underWay[s.epoch].Add(-1)
}

func raise(longest *atomic.Int64, to time.Duration) {
	for old := longest.Load(); int64(to) > old; old = longest.Load() {
		longest.CompareAndSwap(old, int64(to))
	}
}

// Timing is a message on its way.
type Timing struct {
	left    time.Time
	queued  time.Duration
	samples [2]sample
}

// Time notes that a message leaves. Its latency counts from queuedAt, unless that is zero. End must follow.
func (c *Controller) Time(group shard.GID, class Class, queuedAt time.Time) Timing {
	t := Timing{left: time.Now()}
	if !queuedAt.IsZero() {
		t.queued = t.left.Sub(queuedAt)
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
	flight := time.Since(t.left)
	for _, s := range t.samples {
		if s.meter == nil || !answered {
			s.end(0)
			continue
		}
		raise(&s.meter.flight, flight)
		s.end(t.queued + flight)
	}
}
