package topology

import "time"

// probations is how long a node has to answer after its first outage, its second, and so on.
// The first is short, because it may have been a planned restart.
var probations = [...]time.Duration{5 * time.Second, 30 * time.Second, time.Minute, 2 * time.Minute, 4 * time.Minute, 8 * time.Minute}

const (
	sameOutage   = 3 * time.Second  // the longest gap between the failed polls of one outage
	forgiveAfter = 15 * time.Minute // without a failure, the earlier ones no longer count
)

// failures is a node's record of recent outages.
type failures struct {
	last    time.Time // zero if there was none
	repeats int       // an index of probations
}

// note records that the node has failed, or still does.
func (f *failures) note(now time.Time) {
	switch quiet := now.Sub(f.last); {
	case quiet >= forgiveAfter:
		f.repeats = 0
	case quiet > sameOutage:
		f.repeats = min(f.repeats+1, len(probations)-1)
	}
	f.last = now
}

// Steady tells whether the node answers and has not failed of late. Only then should it be asked
// to lead, since each failure of a leader pauses its group's writes.
func (n Node) Steady() bool {
	return n.Answers && time.Since(n.failures.last) >= probations[n.failures.repeats]
}
