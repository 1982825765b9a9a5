package cache

import "testing"

func TestLimit(t *testing.T) {
	var l Limit
	for _, step := range []struct {
		what                                    string
		allowance, used, inFlight, freed, write int64
		stuck, want                             bool
	}{
		{what: "within the headroom", allowance: 800, used: 850, write: 50, want: true},
		{what: "beyond it", allowance: 800, used: 850, write: 51},
		{what: "beyond it with those in flight", allowance: 800, used: 800, inFlight: 60, write: 50},
		{what: "a large write beside others", allowance: 800, used: 700, inFlight: 1, write: 5000},
		{what: "a large write alone", allowance: 800, used: 800, write: 5000, want: true},
		{what: "after it", allowance: 800, used: 5800, write: 1},
		{what: "nothing can be evicted", allowance: 800, used: 5800, write: 1, stuck: true, want: true},
		{what: "the size is lowered", allowance: 80, used: 5800, write: 1},
		{what: "half of what is freed", allowance: 80, used: 5790, freed: 10, write: 5, want: true},
		{what: "more than that", allowance: 80, used: 5790, write: 6},
		{what: "after a flush", allowance: 80, write: 1, want: true},
		{what: "the backlog does not return", allowance: 80, used: 90, write: 1},
	} {
		l.InFlight = step.inFlight
		l.Stuck = step.stuck
		l.Freed(step.freed)
		if got := l.Admits(Usage{Allowance: step.allowance, Bytes: step.used, Exact: true}, step.write); got != step.want {
			t.Errorf("%s: admitted is %v", step.what, got)
		}
	}
}
