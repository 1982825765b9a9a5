package wave

import (
	"math"

	"shardkv/internal/shard"
)

// Times are in µs.
const (
	minInterval   = 1000 // Timers are not precise below that.
	maxInterval   = 100_000
	delayFactor   = 4 // A client's command waits for a processor about so often until its next one arrives.
	blindTimeout  = 2000
	sampleLife    = 1_000_000
	roundTripLife = 30_000_000

	fewClients    = 8 // cannot share enough calls to be worth a pause
	gatherPercent = 80
)

// Pacer spaces waves out while processors are short. A call then costs as much as several reads,
// so it pays to wait for the clients that were just answered.
//
// The sign of shortage is the queueing delay: how much longer than the network's round trip a call
// takes, without the leader's own time. It must show at every group, so one slow group paces nobody.
// Times are in µs, on any monotonic clock. The zero value is ready.
type Pacer struct {
	links    map[shard.GID]*link
	interval int64 // 0 unless processors are short
	departed int64
	expected int // clients
}

// link is what the calls to one group's leader have shown.
type link struct {
	roundTrip, roundTripAt int64 // the shortest one lately, and when it was seen
	delay, delayAt         int64 // a moving average, and its last sample
}

// Observe notes how long a call to another node was in transit.
func (p *Pacer) Observe(gid shard.GID, transit, now int64) {
	if p.links == nil {
		p.links = map[shard.GID]*link{}
	}
	l := p.links[gid]
	if l == nil {
		l = &link{roundTrip: transit}
		p.links[gid] = l
	}
	if transit <= l.roundTrip || now-l.roundTripAt > roundTripLife {
		l.roundTrip = transit
		l.roundTripAt = now
	}
	delay := max(transit-2*l.roundTrip, 0)    // The second round trip allows for jitter.
	delay = min(delay, 4*l.delay+minInterval) // One stall is no shortage.
	l.delay += (delay - l.delay) / 16
	l.delayAt = now
}

// Depart notes that a wave leaves while so many clients wait for reads.
func (p *Pacer) Depart(clients int, now int64) {
	if now >= p.Due() {
		p.expected -= (p.expected + 3) / 4 // Some have not come back.
	}
	p.expected = max(p.expected, clients)
	p.departed = now
	p.interval = 0
	if p.expected < fewClients {
		return
	}
	_, delay, groups := p.fastest(now)
	if groups > 1 && delayFactor*delay >= minInterval {
		p.interval = min(delayFactor*delay, maxInterval)
	}
}

// Due returns when the next wave leaves at the latest.
func (p *Pacer) Due() int64 { return p.departed + p.interval }

// Awaited returns how many clients let the next wave leave before it is due. It is 0 if waves do not wait.
func (p *Pacer) Awaited() int {
	if p.interval == 0 {
		return 0
	}
	return p.expected * gatherPercent / 100
}

// WitnessTimeout returns how long to wait for witnesses. A further call would take about as long.
func (p *Pacer) WitnessTimeout(now int64) int64 {
	roundTrip, delay, groups := p.fastest(now)
	if groups < 2 { // The only group may be the slow one.
		return blindTimeout
	}
	return min(minInterval+2*roundTrip+delayFactor*delay, maxInterval)
}

// fastest returns the least round trip and delay among the groups that have lately answered.
func (p *Pacer) fastest(now int64) (roundTrip, delay int64, groups int) {
	roundTrip = math.MaxInt64
	delay = math.MaxInt64
	for gid, l := range p.links {
		switch age := now - l.delayAt; {
		case age > roundTripLife:
			delete(p.links, gid)
		case age <= sampleLife:
			roundTrip = min(roundTrip, l.roundTrip)
			delay = min(delay, l.delay)
			groups++
		}
	}
	return roundTrip, delay, groups
}
