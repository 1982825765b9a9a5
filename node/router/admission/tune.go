package admission

import "time"

const (
	// tickEvery is how often a gate looks at its meter, while its limit matters.
	tickEvery = 20 * time.Millisecond
	// A limit that has made nobody wait for forgetAfter falls to twice what was used, since the next
	// burst may be of costlier requests.
	forgetAfter = 2 * time.Second
	// waitsPerMessage is about how often a message passes through the run queue.
	waitsPerMessage = 3
)

// tuner is what a gate needs to adjust its limit.
type tuner struct {
	limiter
	running   bool      // a tick is due
	waited    bool      // a request has waited during this period
	calmSince time.Time // none has waited since then
	peak      int64     // the most that was used since then

	processorWait time.Duration // the longest of a tick during this period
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
	processorWait := g.controller.awaitProcessor()
	g.mu.Lock()
	defer g.mu.Unlock()
	t := &g.tuner
	t.processorWait = max(t.processorWait, processorWait)
	limit := t.forget(g.limit.Load(), g.used.Load())
	latency, periodEnded := g.meter.advance()
	if periodEnded {
		if t.lacksProcessor(latency) {
			latency = g.controller.timeout
		}
		t.processorWait = 0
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

// awaitProcessor goes to the back of the run queue, and returns how long that has taken. Some of those ahead
// are about to send the messages of admitted requests. Without them the group would look idle, and its limit would double.
func (c *Controller) awaitProcessor() time.Duration {
	start := time.Now()
	c.yield()
	return time.Since(start)
}

// lacksProcessor says whether a period's latency stems from a long run queue. That is overload, but would
// pass for a slow group, since the queue hardly gets shorter if only one gate lowers its limit.
func (t *tuner) lacksProcessor(latency time.Duration) bool {
	return latency > 0 && t.processorWait > max(maxTarget, latency/waitsPerMessage)
}

// holdsBackInVain says whether requests will soon be refused for a group that is slow or silent, but
// not overloaded. Its periods are too long to raise the limit in time.
func (g *gate) holdsBackInVain() bool {
	if g.longestWait() < g.shedder.patience {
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
