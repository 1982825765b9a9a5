package reconcile

import (
	"cmp"
	"slices"
)

// towards returns the next change for a group whose voters the goal names. A voter
// that is no longer wanted goes only after its successor has been promoted.
func (g group) towards(goal Goal, overdue, removed func(id string) bool) Change {
	wanted := func(s Server) bool { return slices.Contains(goal.Hosts, s.Name) }
	rank := func(s Server) int {
		if wanted(s) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(g.servers, func(a, b Server) int { return rank(a) - rank(b) }) // Wanted spares get a vote first.
	invited := g
	invited.candidates = slices.DeleteFunc(slices.Clone(g.candidates), func(c Candidate) bool {
		return !slices.Contains(goal.Hosts, c.Name) && !slices.Contains(goal.Pinned, c.Name)
	})
	var move, dismiss Change
	if goal.Voters > 0 {
		move, dismiss = g.move(wanted, len(goal.Hosts)), g.dismiss(wanted, goal)
	}
	return cmp.Or(g.replace(), g.forget(), g.promote(len(goal.Hosts)), move,
		g.release(), invited.admit(), g.swap(overdue), g.evict(removed), dismiss)
}

// move gives a surplus vote to a wanted spare, or ends a swap that was interrupted.
func (g group) move(wanted func(Server) bool, voters int) Change {
	old, ok := g.surplus(wanted)
	switch spare := slices.IndexFunc(g.servers, func(s Server) bool { return wanted(s) && g.spare(s) }); {
	case !ok:
	case g.voters() > voters && g.majority(old.ID, ""):
		return Change{Verb: Demote, ID: old.ID}
	case spare >= 0 && g.majority("", g.servers[spare].ID) && g.majority(old.ID, g.servers[spare].ID):
		return Change{Verb: Swap, ID: g.servers[spare].ID, Old: old.ID}
	}
	return Change{}
}

// surplus returns the voter to demote while one is unwanted. A dead one goes first
// even if it is wanted: the group would otherwise trade a live vote for it.
func (g group) surplus(wanted func(Server) bool) (Server, bool) {
	unwanted := func(s Server) bool { return s.Voter && !wanted(s) }
	i := slices.IndexFunc(g.servers, unwanted)
	if i < 0 {
		return Server{}, false
	}
	for j, s := range g.servers { // The unwanted come last.
		if s.Voter && !s.Reachable {
			i = j
		}
	}
	return g.servers[i], true
}

// dismiss removes a non-voter that nobody wants. One that could vote stays as a
// spare until every wanted host does.
func (g group) dismiss(wanted func(Server) bool, goal Goal) Change {
	complete := !slices.ContainsFunc(goal.Hosts, func(host string) bool {
		return !slices.ContainsFunc(g.servers, func(s Server) bool { return s.Voter && s.Name == host })
	})
	for _, s := range g.servers {
		if !s.Voter && !wanted(s) && !slices.Contains(goal.Pinned, s.Name) && (complete || !g.spare(s)) {
			return Change{Verb: Remove, ID: s.ID}
		}
	}
	return Change{}
}
