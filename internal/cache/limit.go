package cache

// Limit decides when the writers of one cache wait. The zero value is ready.
type Limit struct {
	InFlight int64 // bytes that were admitted and are not applied yet
	Stuck    bool  // too little can be evicted, so waiting would not help

	// backlog is the excess that writers do not wait for, as after the size was lowered.
	backlog   int64
	allowance int64 // for which backlog was set; 0 = it must be set anew
}

// Admits says whether a write of so many bytes may be proposed now. One that is larger than
// the headroom goes alone.
func (l *Limit) Admits(u Usage, bytes int64) bool {
	if l.Stuck || !u.Exact {
		l.allowance = 0
		return true
	}
	excess := u.Bytes - u.Allowance
	if l.allowance != u.Allowance {
		l.allowance = u.Allowance
		l.backlog = excess - u.Headroom()
	}
	l.backlog = max(0, min(l.backlog, excess))
	excess -= l.backlog
	return excess+l.InFlight+bytes <= u.Headroom() || l.InFlight == 0 && excess <= 0
}

// Freed follows an eviction. While there is a backlog, writers get half of the bytes.
func (l *Limit) Freed(bytes int64) { l.backlog -= bytes / 2 }
