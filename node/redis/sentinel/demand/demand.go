// Package demand decides when the Sentinel clients of a cluster with one group are spread.
// At the leader a write saves a hop, so they stay there while it has processor time to spare.
//
// The package is pure. Its time is the number of steps, which are about a second apart.
package demand

const (
	busySteps = 5
	calmSteps = 300
	// growthSteps is how long Capacity takes to grow by all processors. It is long, since
	// a leader that still gets no more is short of CPU again once it takes its clients back.
	growthSteps = 3600

	// busyShare is the share of its processors that a busy node uses or waits for.
	busyShare = 0.8
	// calmShare leaves the leader room when it takes back the work of all nodes.
	calmShare = 2.0 / 3
	// MinRate is the fewest commands a second that can be why a node is busy.
	MinRate = 500
	// A script costs the leader about as much as queueWeight plain commands.
	queueWeight = 10
)

// Usage counts what a node has done since it started. Times are in seconds.
type Usage struct {
	Uptime      float64
	Ran, Waited float64 // on a processor, and for one; summed over the threads
	Commands    int64
	Queueing    int64 // those of them that are scripts or blocking pops

	Processors       int
	SeveralAddresses bool // have just sent commands
}

// Load is a node's work between two steps.
type Load struct {
	Rate  float64 `json:"rate"`  // commands a second that gain from spreading
	Cores float64 `json:"cores"` // in use
	Busy  bool    `json:"-"`     // spreading would relieve the node

	processors float64
}

// Since returns the load after an earlier reading.
func (u Usage) Since(earlier Usage) Load {
	elapsed := u.Uptime - earlier.Uptime
	load := Load{Cores: (u.Ran - earlier.Ran) / elapsed, processors: float64(u.Processors)}
	// Scripts and pops run at the leader wherever their clients are, so a hop would only slow them.
	if commands := u.Commands - earlier.Commands; queueWeight*(u.Queueing-earlier.Queueing) < commands {
		load.Rate = float64(commands) / elapsed
	}
	wanted := load.Cores + (u.Waited-earlier.Waited)/elapsed
	load.Busy = wanted >= busyShare*float64(u.Processors) && load.Rate >= MinRate && u.SeveralAddresses
	return load
}

// Decision says whether clients are spread. In the zero value they are not.
type Decision struct {
	// Capacity is the cores that the leader got when it was busy, or 0 unless clients are spread.
	// It then grows, because other processes may have taken the rest only for a while.
	// It is all that a successor needs to know.
	Capacity float64

	streak int     // consecutive steps that speak for a change
	cores  float64 // the most that the leader has used in them
}

// Spread says whether clients should be spread.
func (d Decision) Spread() bool { return d.Capacity > 0 }

// Step returns the decision after another second.
func (d Decision) Step(leader Load, others []Load) Decision {
	if d.Spread() && !leader.Busy && d.Capacity < leader.processors {
		d.Capacity = min(d.Capacity+leader.processors/growthSteps, leader.processors)
	}
	if !d.speaksForChange(leader, others) {
		return Decision{Capacity: d.Capacity}
	}
	d.streak++
	d.cores = max(d.cores, leader.Cores)
	switch {
	case d.Spread() && d.streak >= calmSteps:
		return Decision{}
	case !d.Spread() && d.streak >= busySteps:
		return Decision{Capacity: d.cores}
	}
	return d
}

// speaksForChange judges calm by all nodes together, because spreading itself relieves the leader.
func (d Decision) speaksForChange(leader Load, others []Load) bool {
	if !d.Spread() {
		return leader.Busy
	}
	total := leader
	for _, load := range others {
		total.Rate += load.Rate
		total.Cores += load.Cores
	}
	return total.Cores < calmShare*d.Capacity || total.Rate < MinRate/2
}
