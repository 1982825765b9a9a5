// Package limit chooses how much work a node may have under way in a group, as congestion control does for a connection.
//
// It goes by time spent waiting, and not by time spent working. A slow group has long messages and little
// waiting, and needs more work under way. An overloaded one keeps its messages waiting, and needs less.
//
// The waits on this node are measured: for memory, for a processor and in a send queue. Once a message has left,
// it can wait in places that no queue reports: in a socket, for the leader's processor, or behind the other commands
// of its entry. So that waiting is inferred. The quickest of the last periods shows what the work takes,
// and the rest of the latency is waiting.
//
// The package is pure. The scenarios of package overload run it in a gate.
package limit

// Duration is a time.Duration, which a pure package cannot import.
type Duration int64

// Limits are weights. A gate begins at Min, and only Cut takes it below that, down to lowest.
const (
	Min    = 1024
	lowest = 32
)

const (
	millisecond Duration = 1e6
	// maxTarget keeps the steps of a transaction well within the 2 s after which its locks are taken for abandoned.
	maxTarget = 200 * millisecond
	maxGrowth = 2
	// overshoot makes the limit pass its target, and so be halved again and again. That drains the
	// group's queue, whose waiting would otherwise pass for work.
	overshoot = 1.1
	// An overloaded group has its limit halved more often than once in so many periods.
	overloadedPeriods = 6
	cutFactor         = 4
	periodsPerCut     = 12
	// runQueuePasses is about how often a message waits for the node's processor.
	runQueuePasses = 3
	// A limit that has made nobody wait for forgetAfter falls to twice what was used, since the next
	// burst may be of costlier requests.
	forgetAfter = 2000 * millisecond
)

// Period is what a gate has measured under one limit.
type Period struct {
	Length        Duration
	Latency       Duration // of the slowest message that was answered, with its time in a send queue; or 0
	Flight        Duration // the same without that time
	RequestWait   Duration // the longest that a request has waited for memory, or at its leader's gate
	ProcessorWait Duration // the longest that a goroutine has waited to run
	UnderWay      int64    // at its end
	Full          bool     // the gate has made a request wait
}

// State is a limit, and what it remembers of the last periods.
type State struct {
	Limit int64

	timeout Duration
	works   [3]Duration // the most of each recent latency that can have been work, or 0

	// Both count down from the last halving.
	overloadedPeriods int
	overloadedFor     Duration

	uncutPeriods int // counts down from the last Cut

	// Since the gate was last full.
	calm Duration
	peak int64
}

// Initial returns the State of an idle gate on a node whose clients wait for timeout.
func Initial(timeout Duration) State { return State{Limit: Min, timeout: timeout} }

// Target returns how long anything may take without counting as overload.
func (s State) Target() Duration { return min(maxTarget, s.timeout/10) }

// Overloaded says whether the limit has lately been lowered.
func (s State) Overloaded() bool { return s.overloadedPeriods > 0 || s.overloadedFor > 0 }

// AtRest says whether the State has nothing to remember.
func (s State) AtRest() bool { return s.Limit == Min && !s.Overloaded() && s.uncutPeriods == 0 }

// Cut returns the State after a client has hung up on a request that had passed. Requests may be so costly that
// even Min is seconds of work, which passes for a slow group as long as it stays under way. A deep cut shows
// what the work really takes. A group that is only slow recovers from that, since cuts are rare.
func Cut(s State, underWay int64) State {
	if s.uncutPeriods == 0 {
		s.Limit = max(min(s.Limit, underWay)/cutFactor, lowest)
		s.uncutPeriods = periodsPerCut
	}
	return s
}

// Next returns the State after a period.
func Next(s State, p Period) State {
	s.overloadedPeriods = max(s.overloadedPeriods-1, 0)
	s.overloadedFor = max(s.overloadedFor-p.Length, 0)
	s.uncutPeriods = max(s.uncutPeriods-1, 0)
	if p.Latency > 0 {
		// Even in a queue that always empties, a request may wait for the flight of the message before it.
		work := min(p.Latency, 2*p.Flight)
		s.works = [...]Duration{work, s.works[0], s.works[1]}
	}
	switch {
	case s.waitsTooLong(p):
		s.Limit = halve(s.Limit)
		s.overloadedPeriods = overloadedPeriods
		s.overloadedFor = s.timeout / 2
	case p.Full:
		growth := overshoot * float64(s.work()+s.toleratedWait()) / float64(max(p.Latency, 1))
		passed := max(s.Limit, p.UnderWay) // The last request to pass may be far heavier than the room that was left.
		s.Limit = int64(float64(passed) * min(growth, maxGrowth))
	}
	return s.forget(p)
}

func halve(limit int64) int64 {
	if limit < Min {
		return max(limit/2, lowest)
	}
	return max(limit/2, Min)
}

func (s State) waitsTooLong(p Period) bool {
	if p.RequestWait > s.Target() {
		return true
	}
	if p.Latency == 0 {
		return false
	}
	// A long run queue would pass for work, since it hardly gets shorter if only one gate lowers its limit.
	// But it is not the fault of a slow group, whose messages spend little of their time there.
	lacksProcessor := p.ProcessorWait > max(s.Target(), p.Latency/runQueuePasses)
	return lacksProcessor || p.Latency-s.work() > s.toleratedWait()
}

// work returns how long a message takes if it waits for nothing.
func (s State) work() Duration {
	least := s.works[0]
	for _, work := range s.works {
		if work > 0 {
			least = min(least, work)
		}
	}
	return least
}

// toleratedWait lets a message wait for half as long as it works, and a quick one until the target.
// No message may take more than half of the timeout.
func (s State) toleratedWait() Duration {
	work := s.work()
	return min(max(work/2, s.Target()-work), s.timeout/2-work)
}

// forget takes a limit towards Min once it has long made nobody wait.
func (s State) forget(p Period) State {
	s.calm += p.Length
	s.peak = max(s.peak, p.UnderWay)
	if !p.Full && s.calm < forgetAfter {
		return s
	}
	if !p.Full {
		s.Limit = max(min(s.Limit, 2*s.peak), Min)
	}
	s.calm = 0
	s.peak = 0
	return s
}
