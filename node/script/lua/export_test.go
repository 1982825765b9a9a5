package lua

// Steps returns the work that the run has accounted for, which includes its allocations.
func (t *Thread) Steps() int { return t.total + t.steps }
