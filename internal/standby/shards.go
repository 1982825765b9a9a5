package standby

import "slices"

// Shards has the state of each shard of a cluster. Its methods that return Shards give the next
// states, all in one new term, and leave the receiver as it is.
type Shards []State

func (all Shards) has(role Role) bool {
	return slices.ContainsFunc(all, func(s State) bool { return s.Role == role })
}

// Role returns that of the cluster. The shards differ if a change was interrupted, or after a recovery.
func (all Shards) Role() Role {
	switch {
	case all.has(Deposed): // It has writes that must not be overwritten unasked.
		return Deposed
	case all.has(Promoting): // Only promote may finish the opening.
		return Promoting
	case all.opened(): // Clients may be writing, so no point is final, and none may be applied.
		return Primary
	case all.has(Demoted) && !all.has(Primary):
		return Demoted
	case all.has(Standby) && !all.has(Demoted): // An open shard was lost, and is reloaded.
		return Standby
	}
	return Primary
}

// HasWrites says whether a shard may have writes of clients that its point lacks.
func (all Shards) HasWrites() bool { return all.opened() || all.has(Demoted) || all.has(Deposed) }

// opened says whether a shard has been opened, as opposed to being new.
func (all Shards) opened() bool {
	return all.Unconfirmed() || slices.ContainsFunc(all, func(s State) bool { return !s.Closed() && s.Term > 0 })
}

// Unconfirmed says whether a shard of a primary waits for its term to be confirmed.
func (all Shards) Unconfirmed() bool { return all.has(Unconfirmed) }

// AnyClosed says whether a shard refuses clients.
func (all Shards) AnyClosed() bool { return slices.ContainsFunc(all, State.Closed) }

// AnyOpen says whether a shard serves clients.
func (all Shards) AnyOpen() bool { return all.has(Primary) }

// Term returns the highest.
func (all Shards) Term() (term uint64) {
	for _, s := range all {
		term = max(term, s.Term)
	}
	return term
}

// Base returns the point after which the shards need all others. It is zero if they need a full one.
func (all Shards) Base() Point {
	if slices.ContainsFunc(all, func(s State) bool { return s.Stale }) {
		return Point{}
	}
	return all.Oldest()
}

// Oldest returns the last point that all shards have applied whole, or zero.
func (all Shards) Oldest() Point {
	oldest := all[0].Point
	for _, s := range all {
		if s.Point.Number < oldest.Number {
			oldest = s.Point
		}
	}
	return oldest
}

// Newest returns the newest point of which a shard may have records. A run must at least reach it.
func (all Shards) Newest() (newest Point) {
	for _, s := range all {
		for _, p := range []Point{s.Point, s.Run.Target} {
			if p.Number > newest.Number {
				newest = p
			}
		}
	}
	return newest
}

// Whole says whether all shards have the same point, and nothing of a later one.
func (all Shards) Whole() bool {
	return !slices.ContainsFunc(all, func(s State) bool {
		return s.Point.Number == 0 || s.Point != all[0].Point || s.Run != Run{}
	})
}

// Progress returns the run that all shards are in and the steps that all have done, or zeros.
func (all Shards) Progress() (run Run, steps int) {
	run = all[0].Run
	steps = all[0].Steps
	for _, s := range all {
		if s.Run != run {
			return Run{}, 0
		}
		steps = min(steps, s.Steps)
	}
	return run, steps
}

func (all Shards) next(change func(*State)) Shards {
	term := all.Term()&^1 + 2 // see State.Recovered
	next := slices.Clone(all)
	for i := range next {
		change(&next[i])
		next[i].Term = term
	}
	return next
}

// Become gives all shards a closed role, and keeps their points.
func (all Shards) Become(role Role) Shards { return all.next(func(s *State) { s.Role = role }) }

// Discard makes a standby that needs a full point.
func (all Shards) Discard() Shards { return all.next(func(s *State) { *s = State{Role: Standby} }) }

// Demote closes a primary. A final point that is not zero must be of a cut that followed these states.
func (all Shards) Demote(final Point) Shards {
	return all.next(func(s *State) {
		*s = State{Role: Demoted, Point: s.Point, Run: Run{Target: final}, Registration: s.Registration}
	})
}

// Final returns the point that the demoted shards were saved as, or zero. The destination may lack it.
func (all Shards) Final() (final Point) {
	for _, s := range all {
		if s.Role != Demoted {
			continue
		}
		if s.Run.Target == (Point{}) || final != (Point{}) && s.Run.Target != final {
			return Point{}
		}
		final = s.Run.Target
	}
	return final
}

// Settle makes a standby of a demoted cluster, once the destination has its final point.
func (all Shards) Settle() Shards {
	return all.next(func(s *State) {
		if s.Role == Demoted {
			*s = State{Role: Standby, Point: s.Run.Target}
		}
	})
}

// Advance records the steps of a run that are done. With 0 steps it begins the run, and the same
// change must empty what the run's points replace. So a shard that is ahead gives up its point.
func (all Shards) Advance(run Run, steps int) Shards {
	role := all.Role()
	from := all.Oldest()
	if run.Reload {
		from = Point{}
	}
	return all.next(func(s *State) {
		s.Role = role
		s.Run = run
		s.Steps = steps
		s.Point = from
		s.Stale = s.Stale && !run.Reload
	})
}

// Finish ends a run.
func (all Shards) Finish(run Run) Shards {
	role := all.Role()
	return all.next(func(s *State) { *s = State{Role: role, Point: run.Target} })
}

// Open opens all shards.
func (all Shards) Open() Shards {
	return all.next(func(s *State) { *s = State{Point: s.Point, Registration: s.Registration} })
}

// Registered says whether all shards know of a standby. Both sites are then at cluster version 9.
func (all Shards) Registered() bool {
	return !slices.ContainsFunc(all, func(s State) bool { return !s.HasStandby() })
}

// AnyRegistered says whether a shard knows of a standby.
func (all Shards) AnyRegistered() bool { return slices.ContainsFunc(all, State.HasStandby) }

// RegisteredAt says whether all shards know of a standby at one destination.
func (all Shards) RegisteredAt(r Registration) bool {
	return !slices.ContainsFunc(all, func(s State) bool { return !s.HasStandby() || s.Registration != r })
}

// RegisteredOnlyAt says whether some shards know of a standby at one destination, and none of one at another.
func (all Shards) RegisteredOnlyAt(r Registration) bool {
	return all.AnyRegistered() && !slices.ContainsFunc(all, func(s State) bool { return s.HasStandby() && s.Registration != r })
}

// Confirm opens the shards that are Unconfirmed.
func (all Shards) Confirm() Shards {
	return all.next(func(s *State) {
		if s.Role == Unconfirmed {
			s.Role = Primary
		}
	})
}

// Register changes only the registration.
func (all Shards) Register(r Registration) Shards {
	return all.next(func(s *State) { s.Registration = r })
}

// Owner is what a destination says of the clusters that have saved points there.
type Owner struct {
	Cluster string           // the present one
	Term    int64            // the destination's highest, or 0 if it has none
	Since   int64            // the number of the last point before the present one took over
	Final   bool             // the newest point is its final one, and of this term
	Former  map[string]int64 // the earlier ones, each with the time of its last point in ms

	Destination Registration // Unregistered if it has no terms
}

// Knows says whether a cluster's points belong to the destination's history.
func (o Owner) Knows(cluster string) bool {
	_, former := o.Former[cluster]
	return former || o.Cluster == cluster
}

// NeedsForce says whether another cluster may still be open for the destination.
func (o Owner) NeedsForce(cluster string) bool { return o.Cluster != cluster && !o.Final }

// Confirms says whether the shards of a cluster that was down or is demoted may open. Only the standby's destination can tell.
func (o Owner) Confirms(cluster string, all Shards) bool {
	elsewhere := func(s State) bool { return s.Closed() && s.HasStandby() && s.Registration != o.Destination }
	return o.Cluster == cluster && !slices.ContainsFunc(all, elsewhere)
}

// Succeeds says whether another cluster has taken the destination from this one.
func (o Owner) Succeeds(cluster string) bool { return o.Cluster != cluster && o.Knows(cluster) }

// Deposes says whether another cluster has taken the destination since this one last opened. opened is the
// number of the point at which this one opened, or 0. It exceeds Since only after `promote --as-is`.
func (o Owner) Deposes(cluster string, opened int64) bool {
	return o.Succeeds(cluster) && opened <= o.Since
}
