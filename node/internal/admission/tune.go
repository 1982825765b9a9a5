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
	waited    bool      // a request has waited during this period
	calmSince time.Time // none has waited since then
	peak      int64     // the most that was used since then
}

// startTuning is called with the gate locked, when a request must wait.
func (g *gate) startTuning() {
	g.tuner.waited = true
	if !g.tuner.running {
		g.tuner.running = true
		g.meter.restart()
		time.AfterFunc(tickEvery, g.tick)
	}
}

// tick adjusts the limit, and comes again until that is back at its minimum and nobody waits.
func (g *gate) tick() {
	g.awaitProcessor()
	g.mu.Lock()
	defer g.mu.Unlock()
	t := &g.tuner
	limit := t.forget(g.limit.Load(), g.used.Load())
	latency, periodEnded := g.meter.advance()
	if periodEnded {
		limit = t.next(limit, latency, t.waited)
	}
	if g.holdsBackInVain() {
		for g.first() != nil {
			g.admitFirst(released)
		}
		limit = max(limit, g.used.Load())
	}
	g.limit.Store(limit)
	g.admitWaiters()
	if periodEnded {
		t.waited = g.first() != nil
	}
	t.running = t.waited || limit > minLimit
	if t.running {
		time.AfterFunc(tickEvery, g.tick)
	} else {
		t.reset()
	}
}

// awaitProcessor lets the goroutines that are ready run first. Some of them are about to send the
// messages of admitted requests. Without those the group would look idle, and its limit would double.
func (g *gate) awaitProcessor() {
	start := time.Now()
	g.controller.yield()
	g.noteDelay(time.Since(start))
}

// noteDelay records a wait for a resource of the node, such as memory or a processor. A long one always means overload.
// It would otherwise pass for a slow group, since a lower limit in this gate alone hardly shortens it.
func (g *gate) noteDelay(delay time.Duration) {
	if delay > maxTarget {
		g.meter.begin().end(g.controller.timeout)
	}
}

// holdsBackInVain says whether requests will soon be refused for a group that is slow or silent, but
// not overloaded. Its periods are too long to raise the limit in time.
func (g *gate) holdsBackInVain() bool {
	first := g.first()
	if first == nil || time.Since(first.began) < g.shedder.patience {
		return false
	}
	return g.tuner.onlySlow() || g.meter.silentFor() > g.shedder.patience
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
