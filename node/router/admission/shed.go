package admission

import "time"

// admissionsPerRefusal allows for requests whose parsing alone is a third of their cost.
const admissionsPerRefusal = 4

// shedder refuses newcomers who would wait in vain.
type shedder struct {
	patience time.Duration // how long a newcomer may expect to wait
	// active is set once a request has run out of time in the present queue. Before that, a long queue
	// may stem from a burst or an election, and drain in time.
	active bool
	passed int64 // the weight of all waiters that were admitted
	// credit says whether one may be refused now. Many clients retry at once, and answering them
	// without limit would take the processors from the admitted work. So refusals are paid
	// for by admissions, and other newcomers wait.
	credit int64
}

func (s *shedder) notePassed(weight, limit int64) {
	s.passed += weight
	s.credit = min(s.credit+weight, admissionsPerRefusal*limit)
}

// refuses says whether to refuse a newcomer now. The queue is taken to drain as fast as it has
// since its first waiter came.
func (s *shedder) refuses(weight, queued int64, first *waiter) bool {
	waited := time.Since(first.since)
	if !s.active || s.credit <= 0 || waited < s.patience/2 {
		return false
	}
	rate := float64(s.passed-first.passed) / waited.Seconds()
	if float64(queued) > rate*s.patience.Seconds() {
		s.credit -= admissionsPerRefusal * weight
		return true
	}
	return false
}
