package overload

import (
	"time"

	"shardkv/node/router/overload/limit"
)

// tickEvery is how often a gate looks at its meter, while its limit matters.
const tickEvery = 20 * time.Millisecond

// tuner collects the measurements of a period, and gives them to package limit. The gate's mutex guards it.
type tuner struct {
	state   limit.State
	period  limit.Period
	began   time.Time // the period
	running bool      // a tick is due
}

// startTuning is called with the gate locked.
func (g *gate) startTuning() {
	if !g.tuner.running {
		g.tuner.running = true
		g.tuner.began = time.Now()
		g.meter.restart()
		time.AfterFunc(tickEvery, g.tick)
	}
}

// noteWait records that a request was kept waiting behind the gate, and not in a message.
func (g *gate) noteWait(wait time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := &g.tuner
	if limit.Duration(wait) > t.state.Target() {
		t.period.RequestWait = max(t.period.RequestWait, limit.Duration(wait))
		g.startTuning()
	}
}

// cut says that a client has hung up on a request that had passed.
func (g *gate) cut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.tuner.state = limit.Cut(g.tuner.state, g.underWay())
	g.limit.Store(g.tuner.state.Limit)
	g.startTuning()
}

// overloaded says whether the limit has lately been lowered, or is about to be.
func (g *gate) overloaded() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.tuner.overloaded()
}

func (t *tuner) overloaded() bool { return t.state.Overloaded() || t.period.RequestWait > 0 }

// tick adjusts the limit, and comes again until the gate is at rest.
func (g *gate) tick() {
	processorWait := g.controller.awaitProcessor()
	g.mu.Lock()
	defer g.mu.Unlock()
	t := &g.tuner
	t.period.ProcessorWait = max(t.period.ProcessorWait, limit.Duration(processorWait))
	if latency, flight, ended := g.meter.advance(time.Duration(t.state.Target())); ended {
		g.endPeriod(latency, flight)
	}
	if t.period.Full || t.overloaded() || !t.state.AtRest() {
		time.AfterFunc(tickEvery, g.tick)
	} else {
		g.rest()
	}
}

func (g *gate) endPeriod(latency, flight time.Duration) {
	t := &g.tuner
	t.period.Latency = limit.Duration(latency)
	t.period.Flight = limit.Duration(flight)
	t.period.Length = limit.Duration(time.Since(t.began))
	t.period.UnderWay = g.underWay()
	t.state = limit.Next(t.state, t.period)
	g.limit.Store(t.state.Limit)
	g.admitWaiters()
	t.period = limit.Period{Full: g.queued.Load() > 0}
	t.began = time.Now()
}

// rest forgets all measurements, which would say nothing of the next burst.
func (g *gate) rest() {
	g.tuner = tuner{state: limit.Initial(limit.Duration(g.controller.timeout))}
	g.limit.Store(g.tuner.state.Limit)
}

// awaitProcessor goes to the back of the run queue, and returns how long that has taken. Some of those ahead
// are about to send the messages of admitted requests. Without them the group would look idle, and its limit would double.
func (c *Controller) awaitProcessor() time.Duration {
	start := time.Now()
	c.yield()
	return time.Since(start)
}
