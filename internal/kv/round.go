package kv

// Wakes says whether a client's command may wake a blocked client. In a pipeline it follows all
// earlier writes, so that a worker never sees a job's id before the job.
func (c Command) Wakes() bool {
	if c.Op == OpRestore {
		r, _ := ReadRestore(c.Args)
		return r.Type == List || r.Type == ZSet || r.Type == Stream
	}
	return c.Has(FlagWakes) && c.Op != OpLoad
}

// Round notes where the commands of a pipeline go that are sent together. A place P, a shard
// or a slot, keeps the order of its own commands. The zero value is empty.
type Round[P comparable] struct{ all, writes places[P] }

// Add notes a command.
func (r *Round[P]) Add(place P, write bool) {
	r.all.add(place)
	if write {
		r.writes.add(place)
	}
}

// Delays says whether a command must wait for the round's replies. In an ordered pipeline, only
// reads share a round with reads of other places. Otherwise a command waits only if it Wakes
// and could overtake a write.
func (r *Round[P]) Delays(c Command, place P, ordered bool) bool {
	if ordered {
		return r.all.beside(place) && (r.writes.some || c.IsWrite())
	}
	return r.writes.beside(place) && c.Wakes()
}

// Scattered says whether the commands go to several places.
func (r *Round[P]) Scattered() bool { return r.all.scattered }

// WritesLast says whether the last write goes to a place.
func (r *Round[P]) WritesLast(place P) bool { return r.writes.some && r.writes.last == place }

// places remembers of a series of places only the last, and whether any was different.
type places[P comparable] struct {
	some      bool
	last      P
	scattered bool
}

func (p *places[P]) add(place P) {
	*p = places[P]{some: true, last: place, scattered: p.beside(place)}
}

func (p *places[P]) beside(place P) bool { return p.scattered || p.some && p.last != place }
