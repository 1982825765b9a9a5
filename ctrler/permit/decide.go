package permit

import (
	"fmt"
	"slices"
	"strings"
)

// Health is what a voter is worth to its group.
type Health uint8

const (
	// Down means that the voter does not run or has long been of no use. Its stop changes nothing.
	Down Health = iota
	// Unsure means that it catches up, waits for an election or answers late. Nobody may count on it, but it may be needed.
	Unsure
	// Working means that it leads, or follows the leader closely.
	Working
)

// Voter is a voting replica, by the name of its node.
type Voter struct {
	Node   string
	Health Health
}

// Group is a Raft group that the cluster needs.
type Group struct {
	Name     string // as messages call it
	Voters   []Voter
	Incoming []string // the nodes that are about to get a vote
	Wanted   int      // the number of voters that it is heading for
}

// Process is one run of a node.
type Process struct {
	ID     uint64 // random, and never 0
	Uptime int64
}

// View is the cluster as it was seen after the Table was read.
type View struct {
	Now       int64  // when the Table was read
	Layout    uint64 // the number of the layout that Groups follow
	Groups    []Group
	Processes map[string]Process // of the nodes that answered
}

// Refusal says why a node may not stop.
type Refusal struct {
	Reason    string
	Permanent bool // only a group of one or two replicas objects, so waiting does not help
}

// Decide returns the table that gives a node its permit, or renews it.
func (t Table) Decide(node string, v View) (Table, *Refusal) {
	next := t.Prune(v)
	next.Permits = slices.DeleteFunc(next.Permits, func(p Permit) bool { return p.Node == node })
	var permanent *Refusal
	for _, g := range v.Groups {
		reason := g.objection(node, v.Processes[node].ID != 0, next)
		switch {
		case reason == "":
		case g.Wanted < 3:
			permanent = &Refusal{g.Name + " has fewer than three replicas, so it serves nothing without " + node + ": add replicas, or accept the outage", true}
		default:
			return t, &Refusal{Reason: reason}
		}
	}
	if permanent != nil {
		return t, permanent
	}
	next.Permits = append(next.Permits, Permit{Node: node, Process: v.Processes[node].ID, Granted: v.Now})
	return next, nil
}

// Prune returns the next table, without the permits that have expired or whose nodes are back.
func (t Table) Prune(v View) Table {
	ended := func(p Permit) bool { return p.Left(v.Now) == 0 || v.restarted(p) && v.votes(p.Node) }
	return Table{Num: t.Num + 1, Layout: v.Layout, Permits: slices.DeleteFunc(slices.Clone(t.Permits), ended)}
}

func (v View) restarted(p Permit) bool {
	process, answers := v.Processes[p.Node]
	if answers && p.Process == 0 { // It may only have been cut off when it got the permit.
		return process.Uptime < v.Now-p.Granted
	}
	return answers && process.ID != p.Process
}

// votes says whether a node works in all its groups that can work.
func (v View) votes(node string) bool {
	return !slices.ContainsFunc(v.Groups, func(g Group) bool {
		health, isVoter := g.health(node)
		return isVoter && health != Working && g.HasMajority()
	})
}

// HasMajority says whether enough voters run that the group works or soon will.
func (g Group) HasMajority() bool {
	running := 0
	for _, voter := range g.Voters {
		if voter.Health != Down {
			running++
		}
	}
	return running > len(g.Voters)/2
}

// health returns the best of a node's voters. It has two for a while after it got a new disk.
func (g Group) health(node string) (best Health, isVoter bool) {
	for _, voter := range g.Voters {
		if voter.Node == node {
			best = max(best, voter.Health)
			isVoter = true
		}
	}
	return best, isVoter
}

// objection says why the group cannot do without a node, or returns "". It counts the outgoing and
// the incoming voters together, since the nodes may stop at any step of the change.
func (g Group) objection(node string, answers bool, others Table) string {
	health, _ := g.health(node)
	matters := health != Down || answers && slices.Contains(g.Incoming, node)
	if !matters || !g.HasMajority() {
		return ""
	}
	var missing []string
	for _, voter := range g.Voters {
		switch {
		case voter.Node == node && voter.Health != Down:
		case others.holds(voter.Node):
			missing = append(missing, voter.Node+" holds a permit")
		case voter.Health == Down:
			missing = append(missing, voter.Node+" is down")
		case voter.Health == Unsure:
			missing = append(missing, voter.Node+" is behind or does not answer")
		}
	}
	for _, incoming := range g.Incoming {
		if others.holds(incoming) {
			missing = append(missing, incoming+" holds a permit")
		}
	}
	voters := min(len(g.Voters), g.Wanted)
	switch {
	case len(missing) < (voters-1)/2:
		return ""
	case len(missing) == 0:
		return fmt.Sprintf("%s has only %d of its %d voters", g.Name, voters, g.Wanted)
	}
	return fmt.Sprintf("%s would lose its majority, since %s", g.Name, strings.Join(missing, " and "))
}
