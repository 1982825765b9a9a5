package topology

import "time"

// Sample is one report of a replica; the zero value if it is not running.
type Sample struct {
	Server          string
	Applied, Commit uint64
	HasLeader       bool
}

// Progress says when a replica was last seen to work.
type Progress struct {
	Applied time.Time // it applied an entry, or had none to apply
	Led     time.Time // it knew a leader
	last    Sample
}

// Next takes in a sample. A time stays only if the previous sample showed the same stall.
func (p Progress) Next(s Sample, now time.Time) Progress {
	next := Progress{now, now, s}
	if s.Server == "" || s.Server != p.last.Server {
		return next
	}
	if p.last.Applied < p.last.Commit && s.Applied == p.last.Applied {
		next.Applied = p.Applied
	}
	if !p.last.HasLeader && !s.HasLeader {
		next.Led = p.Led
	}
	return next
}
