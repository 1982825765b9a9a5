package pace

import (
	"cmp"
	"time"
)

const (
	// Least is the rate that a move keeps whatever clients feel, in bytes a second. Later
	// changes of the config wait for the move.
	// Start is the rate at which a pull begins if there are clients.
	Least = 5 << 20
	Start = 16 << 20
	// rise is what the rate gains after a window in which clients felt nothing, and fall
	// the part that is left of it after one in which they did.
	rise = 1 << 20
	fall = 0.7

	// small is how many bytes a move may pull before it pauses to measure the base. The
	// pause takes a second, in which most of a small move would be over.
	small = 64 << 20
	// busyFrom is how many commands a second count as clients. Clients count as gone only
	// after goneAfter with fewer, since those who starve get few answers too.
	busyFrom  = 50
	goneAfter = 3 * time.Second
	// compared is the quantile of the latencies that is compared with the base. Half a
	// second holds enough commands to know this one, but not the 99th percentile.
	compared = 0.95
	// The rate rises while the latency is below well times the base plus wellPlus. It
	// falls when the latency is above badly times the base plus badlyPlus. What is added
	// matters where the base is small: there the width of a class of Latencies, or the
	// scheduler, makes a difference that no pull has caused.
	well, wellPlus   = 1.25, 200 * time.Microsecond
	badly, badlyPlus = 1.5, 400 * time.Microsecond

	// The base is measured once nothing has come for settleFor: by then the shards under
	// way, which may be frozen, are here. But no pause is longer than pauseMost: a large
	// shard may be under way for a minute, in which no other move could begin.
	settleFor = 250 * time.Millisecond
	pauseMost = 5 * time.Second
	// The base is measured for quietFor, and the rate is judged every windowFor. Both
	// take longer until clients have sent enough commands, but windowMost at most.
	quietFor   = 750 * time.Millisecond
	windowFor  = 500 * time.Millisecond
	windowMost = 2 * time.Second
	enough     = 200
	// runFor is how long a base is trusted until it is measured anew. So pauses take a
	// tenth of the time.
	runFor = 10 * time.Second
)

// phase is what Auto is about.
type phase byte

const (
	alone    phase = iota // no clients
	settling              // paused, shards under way arrive
	quiet                 // paused, the base is measured
	running
)

// Auto is the rate of all pulls of one group. The zero value is a beginning.
type Auto struct {
	phase  phase
	there  time.Duration // clients count as there for so long, if none is heard
	left   time.Duration // of the phase, for settling and running
	rate   float64       // bytes per second
	paused time.Duration // of this pause, which is settling and quiet
	base   time.Duration // what clients feel without pulls; 0 = not known
	lowest time.Duration // while it is not known, the least that they felt in a window
	window Latencies     // what they felt in this window
	length time.Duration // of it
	pulled int64         // bytes in it
	moved  int64         // bytes since Begin
}

// Begin says that pulls begin after a time without any.
func (a *Auto) Begin() {
	a.moved, a.there = 0, 0
	a.enter(alone, 0)
}

// Rate returns the bytes per second that may be pulled now.
func (a *Auto) Rate() int64 { return max(int64(a.rate), Least) }

// Paused says whether no pull may begin now. Those that have begun go on: their shards
// may be frozen, while the others are served by their donors.
func (a *Auto) Paused() bool { return a.phase == settling || a.phase == quiet }

// Step takes what happened since the last one: the time that passed, what
// clients felt in it, and how many bytes were pulled.
func (a *Auto) Step(took time.Duration, clients Latencies, pulled int64) {
	if took <= 0 {
		return
	}
	a.rate = max(a.rate, Least)
	a.moved += pulled
	if float64(clients.Count()) >= busyFrom*took.Seconds() {
		a.there = goneAfter
	} else if a.there -= took; a.there <= 0 {
		a.lone(took, pulled)
		return
	}
	switch a.phase {
	case alone: // they have come: yield before anything is known
		if a.rate = Start; a.moved >= small {
			a.base, a.lowest = 0, 0
			a.enter(settling, settleFor)
		}
	case settling:
		a.heed(took, clients, pulled)
		if a.left -= took; pulled > 0 {
			a.left = settleFor
		} else if a.left <= 0 {
			a.enter(quiet, 0)
		}
	case quiet:
		if pulled > 0 { // a slow one was under way after all
			a.enter(settling, settleFor)
		} else if a.add(took, clients, quietFor) {
			a.rebase(a.window.Quantile(compared))
			a.enter(running, runFor)
		}
	case running:
		a.heed(took, clients, pulled)
		if a.left -= took; a.left <= 0 {
			a.enter(settling, settleFor)
		}
	}
	if a.Paused() {
		if a.paused += took; a.paused >= pauseMost {
			a.base = cmp.Or(a.base, a.lowest) // the old one, or the best guess
			a.enter(running, runFor)
		}
	}
}

func (a *Auto) enter(p phase, left time.Duration) {
	a.phase, a.left = p, left
	if !a.Paused() {
		a.paused = 0
	}
	a.clear()
}

func (a *Auto) clear() { a.window, a.length, a.pulled = Latencies{}, 0, 0 }

// lone doubles the rate each second, as far as it is used. It does not fall: what
// is pulled comes in bursts, and a pause of the machine is no reason to go slow
// after it.
func (a *Auto) lone(took time.Duration, pulled int64) {
	a.enter(alone, 0)
	a.rate = max(a.rate, Start)
	if used := float64(pulled) / took.Seconds(); used > a.rate/2 {
		a.rate *= 1 + took.Seconds()
	}
}

// add extends the window; true once it says enough.
func (a *Auto) add(took time.Duration, clients Latencies, least time.Duration) bool {
	a.window.Add(clients)
	a.length += took
	return a.length >= windowMost || a.length >= least && a.window.Count() >= enough
}

// heed judges the rate once the window says enough.
func (a *Auto) heed(took time.Duration, clients Latencies, pulled int64) {
	a.pulled += pulled
	if a.add(took, clients, windowFor) {
		a.judge(a.window.Quantile(compared))
		a.clear()
	}
}

// rebase takes a measured base, 0 if nobody got an answer; half of the old one stays,
// against chance.
func (a *Auto) rebase(measured time.Duration) {
	if measured == 0 {
		return
	}
	if a.base == 0 {
		a.base = measured
	}
	a.base = (a.base + measured) / 2
}

// judge raises or lowers the rate. A rate that is not used does not rise, and none does
// while the base is not known.
func (a *Auto) judge(now time.Duration) {
	base := float64(a.base)
	switch used := float64(a.pulled) / a.length.Seconds(); {
	case now == 0: // nobody got an answer
		a.rate = max(Least, a.rate*fall)
	case a.base == 0:
		a.lowest = min(cmp.Or(a.lowest, now), now)
	case float64(now) > badly*base+float64(badlyPlus):
		a.rate = max(Least, a.rate*fall)
	case float64(now) < well*base+float64(wellPlus) && used > a.rate/2:
		a.rate += rise
	}
}
