// Package reconcile decides how the membership of a Raft group comes to what
// the cluster wants: one change at a time, or none. The leader of each group
// asks it again and again.
//
// No change leaves the reachable voters without a majority. The number of voters
// falls only to a lower count that the files state, or when a node is removed.
//
// A voter that stays unreachable is demoted after a spare has been promoted, so
// it keeps its copy in case it returns. A voter whose node has a new replica, or
// has given up the role, is removed just before its caught-up successor is
// promoted: with both, a group of three would have four voters, one of them dead,
// and lose its majority for good if the same disk failed again.
//
// It is pure, and must not know how servers are reached or changed.
package reconcile

import (
	"cmp"
	"fmt"
	"slices"
)

// MaxLag is how many entries the log of a server may lack that counts as caught up:
// while clients write, it always lacks some.
const MaxLag = 1024

// MaxLagBytes bounds those entries' size, since commits may wait for a new voter.
const MaxLagBytes = 16 << 20

// Server is a member of the group's present configuration.
type Server struct {
	ID        string // Raft server id
	Name      string // of its node; "" if nobody knows
	Voter     bool
	Reachable bool
	CaughtUp  bool // its log lacks at most MaxLag entries and MaxLagBytes
	Resigned  bool // its node answers, and says that it has no replica of the group any more
}

// Candidate is a replica that wants to be a member.
type Candidate struct {
	ID   string // Raft server id that its node offers now
	Name string // of its node
}

// Verb is what to do with a server.
type Verb uint8

// The changes. None is the zero value: all is as it should be, or must wait.
const (
	None Verb = iota
	AddNonvoter
	AddVoter
	Remove
	Demote
	Swap // promote ID, then demote Old
)

// Change is the next step.
type Change struct {
	Verb Verb
	ID   string
	Old  string // of a Swap
}

// String tells the change as a log line does.
func (c Change) String() string {
	switch c.Verb {
	case AddNonvoter:
		return fmt.Sprintf("add non-voter %s", c.ID)
	case AddVoter:
		return fmt.Sprintf("make %s a voter", c.ID)
	case Remove:
		return fmt.Sprintf("remove %s", c.ID)
	case Demote:
		return fmt.Sprintf("make %s a non-voter", c.ID)
	case Swap:
		return fmt.Sprintf("give the vote of %s to %s", c.Old, c.ID)
	default:
		return "nothing"
	}
}

// newGroup orders the servers. Candidates are replicas that answer now; two of one name
// contest it, and neither gets in.
func newGroup(servers []Server, candidates []Candidate) group {
	servers, candidates = slices.Clone(servers), uncontested(candidates)
	slices.SortFunc(servers, func(a, b Server) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return group{servers, candidates}
}

type group struct {
	servers    []Server
	candidates []Candidate
}

// next returns the next change towards a number of voters, all other candidates being non-voters.
func (g group) next(voters int) Change {
	return cmp.Or(g.replace(), g.forget(), g.promote(voters), g.release(), g.admit())
}

func (g group) voters() (n int) {
	for _, s := range g.servers {
		if s.Voter {
			n++
		}
	}
	return n
}

// spare says whether a server could take a vote now.
func (g group) spare(s Server) bool { return !s.Voter && s.Reachable && s.CaughtUp && g.offered(s) }

// replace removes a lost voter whose successor votes already, or has caught up and
// can.
func (g group) replace() Change {
	for _, old := range g.servers {
		if old.Voter && g.lost(old) && g.hasSuccessor(old, true) && g.majority(old.ID, "") {
			return Change{Verb: Remove, ID: old.ID}
		}
	}
	return Change{}
}

// forget removes a non-voter that has a successor.
func (g group) forget() Change {
	for _, old := range g.servers {
		if !old.Voter && g.lost(old) && g.hasSuccessor(old, false) {
			return Change{Verb: Remove, ID: old.ID}
		}
	}
	return Change{}
}

// promote makes a non-voter that has caught up a voter where one is wanted.
func (g group) promote(voters int) Change {
	for _, s := range g.servers {
		if g.spare(s) && g.voters() < voters && g.majority("", s.ID) {
			return Change{Verb: AddVoter, ID: s.ID}
		}
	}
	return Change{}
}

// release removes a server whose node has given the role up; a voter only once
// another replica can vote in its place. Until then it stays: a node that is given
// the role back brings its log and its vote, which may be the one that is missing.
func (g group) release() Change {
	spare := slices.ContainsFunc(g.servers, g.spare)
	for _, old := range g.servers {
		if old.Resigned && !old.Reachable && (!old.Voter || spare && g.majority(old.ID, "")) {
			return Change{Verb: Remove, ID: old.ID}
		}
	}
	return Change{}
}

// admit adds a candidate that is no member yet.
func (g group) admit() Change {
	for _, c := range g.candidates {
		if !slices.ContainsFunc(g.servers, func(s Server) bool { return s.ID == c.ID }) {
			return Change{Verb: AddNonvoter, ID: c.ID}
		}
	}
	return Change{}
}

// offered says whether the node of a server offers just that server.
func (g group) offered(s Server) bool {
	return slices.Contains(g.candidates, Candidate{s.ID, s.Name})
}

// lost says whether a server is gone for good as far as one can tell: it does
// not answer, and a node of its name offers another one.
func (g group) lost(s Server) bool {
	return !s.Reachable && s.Name != "" && !g.offered(s) &&
		slices.ContainsFunc(g.candidates, func(c Candidate) bool { return c.Name == s.Name && c.ID != s.ID })
}

// hasSuccessor says whether another member is offered by the node of the old server's
// name; fit: one that votes, or could.
func (g group) hasSuccessor(old Server, fit bool) bool {
	return slices.ContainsFunc(g.servers, func(s Server) bool {
		return s.ID != old.ID && s.Name == old.Name && g.offered(s) && (s.Voter || s.Reachable && s.CaughtUp || !fit)
	})
}

// majority says whether the voters that can be reached are a majority of the
// voters once removed is gone and added votes.
func (g group) majority(removed, added string) bool {
	all, reachable := 0, 0
	for _, s := range g.servers {
		if s.ID == removed || !s.Voter && s.ID != added {
			continue
		}
		all++
		if s.Reachable {
			reachable++
		}
	}
	return reachable > all/2
}

// uncontested returns the candidates whose name nobody else claims, by name.
func uncontested(candidates []Candidate) []Candidate {
	claims := map[string]int{}
	for _, c := range candidates {
		claims[c.Name]++
	}
	list := slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool { return claims[c.Name] > 1 })
	slices.SortFunc(list, func(a, b Candidate) int { return cmp.Compare(a.Name, b.Name) })
	return list
}
