package reconcile

import (
	"cmp"
	"slices"

	"shardkv/internal/shard"
)

// openWithin is how long a shrinking group waits for a silent voter that its node still offers, in ms.
// That replica is probably being opened, since a restart is what changes the count.
const openWithin = 10_000

// Goal is what the cluster wants of a Raft group.
type Goal struct {
	Voters       int             // 0: not known now, so the count stays
	Shrink       bool            // voters beyond Voters lose their vote
	ReplaceAfter int64           // ms; then an unreachable voter's vote goes to a non-voter; 0: never
	Removed      map[string]bool // ids of the nodes that are gone for good

	// Hosts, if any, names the nodes that are to vote, whatever Voters and Shrink say.
	// With Voters 0 the list may be outdated, and no server goes for being absent from it.
	Hosts []string
	// Pinned names the nodes whose files state the role. Beside Hosts, only they keep a copy.
	Pinned []string
}

// HasSurplus says whether a voter is to lose its vote without a successor.
func (goal Goal) HasSurplus(servers []Server) bool {
	voters := group{servers: servers}.voters()
	switch {
	case goal.Voters == 0:
		return false
	case len(goal.Hosts) > 0:
		return voters > len(goal.Hosts)
	}
	return goal.Shrink && voters > goal.Voters
}

// Planner grows and shrinks a Raft group and replaces its hosts. A leader uses a new
// one for each term; the zero value is ready.
type Planner struct {
	voters int              // the last known Goal.Voters
	down   map[string]int64 // since when each server is unreachable
}

// Next returns the next change towards the goal. now is a monotonic clock, in ms.
func (p *Planner) Next(now int64, servers []Server, candidates []Candidate, goal Goal) Change {
	removed := func(id string) bool { return goal.Removed[shard.NodeOf(id)] }
	g := newGroup(servers, slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool { return removed(c.ID) }))
	down := map[string]int64{}
	for i, s := range g.servers {
		if !s.Reachable || removed(s.ID) {
			g.servers[i].Reachable = false
			down[s.ID] = now
			if since, ok := p.down[s.ID]; ok {
				down[s.ID] = since
			}
		}
	}
	p.down, p.voters = down, cmp.Or(goal.Voters, p.voters, g.voters())
	overdue := func(id string) bool {
		return removed(id) || goal.ReplaceAfter > 0 && now-down[id] >= goal.ReplaceAfter
	}
	if len(goal.Hosts) > 0 {
		return g.towards(goal, overdue, removed)
	}
	dead := func(s Server) bool {
		return !s.Reachable && (!g.offered(s) || now-down[s.ID] >= openWithin)
	}
	return cmp.Or(g.shrink(goal, dead), g.next(p.voters), g.swap(overdue), g.evict(removed))
}

// shrink demotes a surplus voter: a dead one, else the last by name, so that the groups
// of the same hosts keep their votes together. While it is unclear whether a silent voter
// is dead, no live one is demoted.
func (g group) shrink(goal Goal, dead func(Server) bool) Change {
	if !goal.HasSurplus(g.servers) {
		return Change{}
	}
	voters := slices.DeleteFunc(slices.Clone(g.servers), func(s Server) bool { return !s.Voter })
	surplus := voters[len(voters)-1]
	if i := slices.IndexFunc(voters, dead); i >= 0 {
		surplus = voters[i]
	} else if slices.ContainsFunc(voters, func(s Server) bool { return !s.Reachable }) {
		return Change{}
	}
	if !g.majority(surplus.ID, "") {
		return Change{}
	}
	return Change{Verb: Demote, ID: surplus.ID}
}

// swap gives the vote of a server that is overdue to a spare.
func (g group) swap(overdue func(id string) bool) Change {
	old := slices.IndexFunc(g.servers, func(s Server) bool { return s.Voter && !s.Reachable && overdue(s.ID) })
	spare := slices.IndexFunc(g.servers, g.spare)
	if old < 0 || spare < 0 || !g.majority("", "") {
		return Change{}
	}
	return Change{Verb: Swap, ID: g.servers[spare].ID, Old: g.servers[old].ID}
}

// evict removes a server of a node that the operator has removed. A voter goes
// even while its successor is catching up, which may take hours.
func (g group) evict(removed func(id string) bool) Change {
	for _, s := range g.servers {
		if removed(s.ID) && g.majority(s.ID, "") {
			return Change{Verb: Remove, ID: s.ID}
		}
	}
	return Change{}
}
