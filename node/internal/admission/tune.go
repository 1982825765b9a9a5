package admission

import "time"

const (
	// tickEvery is how often a gate looks at its meter, while its limit matters.
	tickEvery = 20 * time.Millisecond
	// A limit that has made nobody wait for forgetAfter falls to twice what was used, since the next
	// burst may be of costlier requests.
	forgetAfter = 2 * time.Second
)

// tuner is what a gate needs to adjust its limit.
type tuner struct {
	limiter
	running   bool      // a tick is due
	waited    bool      // a request has waited during this round
	calmSince time.Time // none has waited since then
	peak      int64     // the most that was used since then
}

// startTuning is called with the gate locked, when a request must wait.
func (g *gate) startTuning() {
	g.tuner.waited = true
	if !g.tuner.running {
		g.tuner.running = true
		g.meter.slowest.Store(0) // It may be very old.
		time.AfterFunc(tickEvery, g.tick)
	}
}

// tick adjusts the limit, and comes again until that is back at its minimum and nobody waits.
func (g *gate) tick() {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := &g.tuner
	limit := t.forget(g.limit.Load(), g.used.Load())
	latency, roundEnded := g.meter.advance()
	if roundEnded {
		limit = t.next(limit, latency, t.waited)
	}
	if first := g.first(); first != nil && t.onlySlow() && time.Since(first.since) > g.shedder.patience {
		limit += g.queued.Load() // The rounds of a slow group are too few to raise the limit in time.
	}
	g.limit.Store(limit)
	g.admitWaiters()
	if roundEnded {
		t.waited = g.first() != nil
	}
	t.running = t.waited || limit > minLimit
	if t.running {
		time.AfterFunc(tickEvery, g.tick)
	} else {
		t.reset()
	}
}

// forget lowers a limit that has long been larger than the load needs.
func (t *tuner) forget(limit, used int64) int64 {
	t.peak = max(t.peak, used)
	if !t.waited && time.Since(t.calmSince) < forgetAfter {
		return limit
	}
	if !t.waited {
		limit = max(min(limit, 2*t.peak), minLimit)
	}
	t.calmSince = time.Now()
	t.peak = 0
	return limit
}
