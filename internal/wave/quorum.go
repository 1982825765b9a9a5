package wave

import "slices"

// Witness is the term that a server had at some time after a read began.
type Witness struct {
	Server string
	Term   uint64
}

// Quorum says what a leader's answer lacks to be linearizable: so many more voters must confirm its term.
type Quorum struct {
	Term    uint64
	Missing int
	Voters  []string // that have not confirmed it
}

// NewQuorum returns the Quorum of a term that nobody has confirmed yet. It keeps voters.
func NewQuorum(term uint64, voters []string) Quorum {
	return Quorum{Term: term, Missing: len(voters)/2 + 1, Voters: voters}
}

// Count adds a witness. Only a voter in the leader's term counts, and only once.
func (q *Quorum) Count(w Witness) {
	at := slices.Index(q.Voters, w.Server)
	if at < 0 || w.Term != q.Term || q.Reached() {
		return
	}
	q.Voters = slices.Delete(q.Voters, at, at+1)
	q.Missing--
}

// Reached says whether a majority has confirmed the term.
func (q *Quorum) Reached() bool { return q.Missing == 0 }
