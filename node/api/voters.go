package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// alike gathers names by what is to be said of them, so that one line says it of all.
type alike[K comparable] struct {
	order []K // as they came
	names map[K][]string
}

func (a *alike[K]) add(what K, name string) {
	if a.names == nil {
		a.names = map[K][]string{}
	}
	if a.names[what] == nil {
		a.order = append(a.order, what)
	}
	a.names[what] = append(a.names[what], name)
}

// voters names Raft groups with fewer live voters than wanted.
func (s *Status) voters() []string {
	var groups alike[string]
	s.eachRaft(func(gid uint32, wanted int, servers []Server) {
		if len(servers) == 0 {
			return // nobody of it answers: leaderless has said so
		}
		live, all := CountVoters(servers)
		var lack string
		switch {
		case live < all:
			lack = fmt.Sprintf("%d of %d voters alive: %s", live, max(all, wanted), s.absent(gid, servers))
			if live > all/2 || s.Drained(gid) {
				if s.planned(gid) && !s.RebalancePaused {
					lack += "; else the planner replaces " + or("it", "them", deadOf(servers, true)) + " after cluster.replace_after, if another host can take over"
				}
				lack += s.ifGone(deadOf(servers, true)...)
			} else {
				lack += "; if the majority is lost for good, run the `recover` or `abandon` command above"
			}
		case all < wanted && s.planned(gid):
			lack = fmt.Sprintf("%s and %d are wanted: the planner adds one if an automatic host can take it; see the plan", plural(all, "voter", "voters"), wanted)
		case all < wanted && s.Drained(gid):
			lack = fmt.Sprintf("%s and %d are wanted, but no shard: %s", plural(all, "voter", "voters"), wanted, s.retire(gid, servers))
		case all < wanted:
			lack = fmt.Sprintf("%s and %d are wanted: start another node with that role, or wait until a new copy has caught up", plural(all, "voter", "voters"), wanted)
		default:
			return
		}
		groups.add(lack, GroupName(gid))
	})
	var out []string
	for _, lack := range groups.order {
		who := groups.names[lack]
		out = append(out, named(who)+or(" has ", " have ", who)+lack)
	}
	return out
}

// fewVoters names the Raft groups that are set to bear no failure. A node that works alone has no choice.
func (s *Status) fewVoters() []string {
	const enough = 3
	type setting struct {
		key    string
		voters int
	}
	var groups alike[setting]
	s.eachRaft(func(gid uint32, wanted int, _ []Server) {
		switch {
		case wanted >= enough || len(s.Members) < 2 || s.Drained(gid):
		case gid == 0:
			groups.add(setting{"ctrler_replicas", wanted}, GroupName(gid))
		default:
			groups.add(setting{"group_replicas", wanted}, GroupName(gid))
		}
	})
	var out []string
	for _, g := range groups.order {
		who := groups.names[g]
		if s.Cluster.AutoVoters && g.voters == 1 {
			out = append(out, fmt.Sprintf("%s %s one voter, so the loss of one node stops %s: the cluster goes to three voters once three hosts have room",
				named(who), or("has", "have", who), or("it", "them", who)))
			continue
		}
		roles := or("that role", "those roles", who)
		if s.automatic() {
			roles = "automatic roles"
		}
		out = append(out, fmt.Sprintf("%s %s set to %s, so the loss of one node stops %s: give %d nodes %s, set cluster.%s = %[5]d on all of them, and restart them one at a time",
			named(who), or("is", "are", who), plural(g.voters, "voter", "voters"), or("it", "them", who), enough, roles, g.key))
	}
	return out
}

// thinned names the groups that a node leaves with fewer voters than wanted. The planner
// acts on its absence once it is removed; unremoved is its name until then.
func thinned(left []Left, unremoved string) []string {
	var groups alike[Left]
	for _, g := range left {
		if g.Voters < g.Wanted {
			groups.add(Left{Voters: g.Voters, Wanted: g.Wanted, Tolerates: g.Tolerates, Planned: g.Planned}, GroupName(g.GID))
		}
	}
	var out []string
	for _, g := range groups.order {
		who := groups.names[g]
		next := "one more failure stops " + or("it", "them", who)
		switch {
		case g.Voters == 1:
			next = or("its", "their", who) + " data is on one node alone"
		case g.Tolerates > 0:
			next = plural(g.Tolerates, "more failure is", "more failures are") + " borne"
		}
		remedy := "start another node with " + or("that role", "those roles", who)
		if g.Planned {
			remedy = "the planner adds a voter if an automatic host can take it: see `shardkv status`"
		}
		if g.Planned && unremoved != "" {
			remedy = "run `shardkv node remove " + ShellWord(unremoved) + "`, and " + remedy
		}
		out = append(out, fmt.Sprintf("%s %s left with %s and %d are wanted: %s; %s",
			named(who), or("is", "are", who), plural(g.Voters, "voter", "voters"), g.Wanted, next, remedy))
	}
	return out
}

// reach is what to do about a node that runs and does not answer.
const reach = "check the network to the peer port there, and that all nodes run the same release"

// revive says what a group without a leader needs.
func (s *Status) revive(gid uint32, servers []Server) string {
	if len(deadOf(servers, true)) > 0 {
		return s.absent(gid, servers)
	}
	if len(servers) > 0 {
		return "its nodes are electing one; if this stays, check the network between them"
	}
	var here []string
	role := false
	for _, m := range s.Members {
		if m.has(gid) {
			role = true
			if m.Alive {
				here = append(here, m.Node)
			}
		}
	}
	switch {
	case len(here) > 0:
		return opening(here)
	case role || s.planned(gid):
		return "none of its nodes answers: start them"
	default:
		return "no node that is known has that role: start its nodes, or put it back into their roles"
	}
}

// absent says why voters of a group are not alive, as far as their nodes tell, and
// what to do.
func (s *Status) absent(gid uint32, servers []Server) string {
	if wiped, all := wipedOf(servers); 2*len(wiped) >= all {
		return fmt.Sprintf("%s came back without the data, and no majority is left to take %s in: put the data %s of before back there",
			named(wiped), or("it", "them", wiped), or("directory", "directories", wiped))
	}
	var silent, deaf, resigned, here []string
	for _, name := range deadOf(servers, true) {
		switch m := s.member(name); {
		case m == nil || !m.Alive && !m.Deaf:
			silent = append(silent, name)
		case !m.Alive:
			deaf = append(deaf, name)
		case !m.has(gid) && !m.Auto:
			resigned = append(resigned, name)
		default:
			here = append(here, name)
		}
	}
	var lines []string
	if len(silent) > 0 {
		lines = append(lines, named(silent)+or(" does", " do", silent)+" not answer: start "+or("it", "them", silent))
	}
	if len(deaf) > 0 {
		lines = append(lines, named(deaf)+or(" runs, but does", " run, but do", deaf)+" not answer this node: "+reach)
	}
	if len(resigned) > 0 {
		line := named(resigned) + or(" runs", " run", resigned) + " without that role: put it back there"
		if slices.ContainsFunc(servers, func(r Server) bool { return r.Leader }) { // else nobody can take other voters
			line += ", or start another node with it, or run `shardkv node leave` there"
		}
		lines = append(lines, line)
	}
	if len(here) > 0 {
		lines = append(lines, opening(here))
	}
	return strings.Join(lines, "; ")
}

// opening is said of nodes that answer and whose replicas do not: why one has
// stopped, if it has, is said by stopped.
func opening(names []string) string {
	return or("the replica on ", "the replicas on ", names) + named(names) + or(" is", " are", names) + " being opened or made anew; if this stays, see the log there"
}

// member returns the node of that name, nil if none is known.
func (s *Status) member(name string) *Member {
	at := slices.IndexFunc(s.Members, func(m Member) bool { return m.Node == name })
	if at < 0 {
		return nil
	}
	return &s.Members[at]
}

// has says whether the node has the role of a group; 0 is the ctrler.
func (m *Member) has(gid uint32) bool {
	return gid == 0 && m.Ctrler || gid != 0 && slices.Contains(m.Groups, gid)
}

// spares names nodes that only keep further copies and do not answer.
func (s *Status) spares() []string {
	var copies alike[string] // by node
	s.eachRaft(func(gid uint32, _ int, servers []Server) {
		for _, name := range deadOf(servers, false) {
			if m := s.member(name); m != nil && m.Alive {
				continue // its replica is being opened; if that fails, stopped says why
			}
			copies.add(name, GroupName(gid))
		}
	})
	var out []string
	for _, name := range copies.order {
		cure := "start it" + s.ifGone(name)
		if m := s.member(name); m != nil && m.Deaf {
			cure = reach
		}
		out = append(out, fmt.Sprintf("%s does not answer: its further copy of %s falls behind; %s", name, named(copies.names[name]), cure))
	}
	return out
}

func deadOf(servers []Server, voter bool) []string {
	var names []string
	for _, r := range servers {
		if r.Voter == voter && !r.Alive {
			names = append(names, r.Node)
		}
	}
	return names
}

// wipedOf returns the voters whose nodes have lost their data, and how many there
// are in all.
func wipedOf(servers []Server) (wiped []string, all int) {
	for _, r := range servers {
		if r.Voter {
			all++
			if r.Wiped {
				wiped = append(wiped, r.Node)
			}
		}
	}
	return wiped, all
}

// eachRaft visits the ctrler, as group 0, and every group that has formed.
func (s *Status) eachRaft(visit func(gid uint32, wanted int, servers []Server)) {
	if s.Cluster.ID != "" {
		visit(0, s.Cluster.CtrlerReplicas, s.Ctrler.Servers)
	}
	for _, g := range s.Groups {
		if g.Formed {
			visit(g.GID, cmp.Or(g.VotersWanted, s.Cluster.GroupReplicas), g.Servers)
		}
	}
}

// GroupName is what a Raft group is called in messages; 0 is the ctrler.
func GroupName[GID ~uint32](gid GID) string {
	if gid == 0 {
		return "the ctrler"
	}
	return fmt.Sprintf("group %d", gid)
}

// CountVoters returns how many voters are among a Raft group's servers, and how many
// of them are alive.
func CountVoters(servers []Server) (alive, all int) {
	for _, s := range servers {
		if s.Voter {
			all++
			if s.Alive {
				alive++
			}
		}
	}
	return alive, all
}
