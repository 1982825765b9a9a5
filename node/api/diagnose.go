package api

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
)

const (
	stuckAfter  = 30 * time.Second // without progress, a move is a problem
	standsAfter = 5.0              // seconds that a replica does not follow its leader; a slow disk fails sooner
	clocksApart = 1.0              // seconds from the median; hosts that keep time are within a few ms
	maxNamed    = 8                // names in one line; the tables show all
)

// Diagnose fills Problems: what is wrong in plain words and what to do, worst
// first, before what the node itself put there, and Warnings likewise. It also turns nil lists into
// empty ones. now is the wall clock.
func (s *Status) Diagnose(now time.Time) {
	s.fill()
	found := slices.Concat(s.formation(), s.leaderless(), s.unowned(), s.unprotected(), s.unformed(), s.stopped(), s.halfDrained(), s.standing(), s.voters(), s.stuck(now), s.clocks(), s.spares())
	warnings := slices.Concat(s.paused(), s.silentGateways(), s.fewVoters(), s.fragileDomains(), s.replaced(), s.laggingFeeds())
	s.Problems = mergeLines(found, s.Problems)
	s.Warnings = mergeLines(warnings, s.Warnings)
}

// mergeLines appends those of more that are new to lines. The result is never nil.
func mergeLines(lines, more []string) []string {
	for _, line := range more {
		if line = oneLine(line); !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return list(lines)
}

func (s *Status) fill() {
	s.Ctrler.Servers, s.Groups = list(s.Ctrler.Servers), list(s.Groups)
	s.Members, s.Migrations, s.Plan = list(s.Members), list(s.Migrations), list(s.Plan)
	for i := range s.Groups {
		s.Groups[i].Servers = list(s.Groups[i].Servers)
	}
	for i := range s.Members {
		s.Members[i].Groups = list(s.Members[i].Groups)
	}
}

// Works reports whether clients can be served at all: some group has a leader.
func (s *Status) Works() bool {
	return s.Cluster.ID != "" && slices.ContainsFunc(s.Groups, func(g Group) bool { return g.InConfig && g.Leader != "" })
}

func (s *Status) formation() []string {
	if s.Cluster.ID != "" {
		return nil
	}
	var here []string
	for _, m := range s.Members {
		if m.Ctrler && m.Alive {
			here = append(here, m.Node)
		}
	}
	if len(here) < s.Cluster.CtrlerReplicas && s.automatic() {
		return []string{fmt.Sprintf("the cluster has not formed: it needs %d nodes, among them those that gossip.join names: start them, or check gossip.join, gossip.key and cluster.name there",
			s.Cluster.CtrlerReplicas)}
	}
	if len(here) < s.Cluster.CtrlerReplicas {
		return []string{fmt.Sprintf("the cluster has not formed: %d ctrler nodes are wanted and %s: start the others, or check gossip.join, gossip.key and cluster.name there",
			s.Cluster.CtrlerReplicas, heard(here))}
	}
	return []string{"the cluster has not formed yet: the ctrler nodes have met and are agreeing; if this stays, check that every address of gossip.join is up"}
}

func heard(names []string) string {
	if len(names) == 0 {
		return "none is heard"
	}
	return named(names) + or(" is", " are", names) + " heard"
}

func (s *Status) leaderless() []string {
	var out []string
	for _, g := range s.Groups {
		if g.Leader != "" || !g.Formed {
			continue
		}
		moves := 0
		for _, m := range s.Migrations {
			if m.From == g.GID || m.To == g.GID {
				moves++
			}
		}
		var effect string
		switch {
		case g.Unserved == 0 && moves > 0:
			effect = plural(moves, "move waits", "moves wait") + " for it"
		case g.Unserved > 0 || g.InConfig || g.Shards > 0:
			effect = "its " + plural(cmp.Or(g.Unserved, g.Shards), "shard is", "shards are") + " not served"
		case len(g.Servers) == 0 && slices.ContainsFunc(s.Members, func(m Member) bool { return m.Alive && m.has(g.GID) }):
			effect = "none of its voters runs"
		default:
			continue // it has handed over all its shards and may be stopped
		}
		out = append(out, fmt.Sprintf("group %d has no leader: %s; %s", g.GID, effect, s.revive(g.GID, g.Servers)+s.ifLost(g.GID, g.Servers)))
	}
	if s.Cluster.ID != "" && s.Ctrler.Leader == "" {
		at := len(out)
		if s.ifLost(0, s.Ctrler.Servers) != "" {
			at = 0 // The remedies for groups need the ctrler.
		}
		out = slices.Insert(out, at, "the ctrler has no leader: the config cannot change, though groups serve without it; "+s.revive(0, s.Ctrler.Servers)+s.ifLost(0, s.Ctrler.Servers))
	}
	return out
}

// unprotected names the nodes without a password, if others have one.
func (s *Status) unprotected() []string {
	names := map[bool][]string{}
	for _, m := range s.Members {
		if m.HasPassword != nil {
			names[*m.HasPassword] = append(names[*m.HasPassword], m.Node)
		}
	}
	open := names[false]
	if len(open) == 0 || len(names[true]) == 0 {
		return nil
	}
	return []string{named(open) + or(" has", " have", open) + " no client.password, unlike other nodes: anybody can read and change all data there; set it or [[users]], and send SIGHUP to " + or("the node", "the nodes", open)}
}

func (s *Status) unowned() []string {
	if s.Cluster.ID == "" || slices.ContainsFunc(s.Groups, func(g Group) bool { return g.InConfig }) {
		return nil
	}
	if s.automatic() {
		return []string{fmt.Sprintf("no group is in the config yet, so nothing can be stored: the planner creates groups once %d automatic nodes are up; see the plan", s.Cluster.GroupReplicas)}
	}
	for _, g := range s.Groups {
		if g.Formed {
			return []string{fmt.Sprintf("no group is in the config, so nothing can be stored: `shardkv group join %d` gives the shards to group %d", g.GID, g.GID)}
		}
	}
	return []string{fmt.Sprintf("no group has formed, so nothing can be stored: a group forms once %d nodes have it in their roles.groups",
		s.Cluster.GroupReplicas)}
}

// unformed names groups that wait for nodes; where none has formed, unowned says so. Only
// the ctrler knows which have.
func (s *Status) unformed() []string {
	if s.Ctrler.Leader == "" {
		return nil
	}
	var out []string
	for _, g := range s.Groups {
		var here []string
		for _, m := range s.Members {
			if m.Alive && slices.Contains(m.Groups, g.GID) {
				here = append(here, m.Node)
			}
		}
		if !g.Formed && !g.Planned && len(here) > 0 && slices.ContainsFunc(s.Groups, func(g Group) bool { return g.Formed }) {
			out = append(out, fmt.Sprintf("group %d has not formed: %d nodes have to have it in their roles.groups, and %s", g.GID, cmp.Or(g.VotersWanted, s.Cluster.GroupReplicas), heard(here)))
		}
	}
	return out
}

func (s *Status) stopped() []string {
	var out []string
	s.eachRaft(func(gid uint32, _ int, servers []Server) {
		for _, r := range servers {
			if r.FailedBecause != "" {
				out = append(out, fmt.Sprintf("the replica of %s on %s has stopped: %s", GroupName(gid), r.Node, oneLine(r.FailedBecause)))
			}
		}
	})
	return out
}

// standing names replicas that answer and do not follow their leader.
func (s *Status) standing() []string {
	var out []string
	s.eachRaft(func(gid uint32, _ int, servers []Server) {
		for _, r := range servers {
			switch {
			case !r.Alive || r.FailedBecause != "":
			case r.Unled >= standsAfter:
				out = append(out, fmt.Sprintf("%s: %s has not heard from its leader for %.0f s, though both answer this node: check the network between them",
					GroupName(gid), r.Node, math.Floor(r.Unled)))
			case r.StandsStill >= standsAfter:
				how := "behind its leader, though it answers"
				if r.Leader {
					how = "by now, though it leads"
				}
				out = append(out, fmt.Sprintf("%s: %s stands still at index %d, %.0f s %s: see its log, then restart it if its disk has room",
					GroupName(gid), r.Node, r.Applied, math.Floor(r.StandsStill), how))
			}
		}
	})
	return out
}

// stuck names moves without progress, one line for all that wait for the same.
func (s *Status) stuck(now time.Time) []string {
	type cause struct {
		from, to uint32
		waits    string
	}
	var shards alike[cause]
	longest := map[cause]time.Duration{}
	for _, m := range s.Migrations {
		idle := now.Sub(m.LastProgress())
		if idle < stuckAfter {
			continue
		}
		c := cause{m.From, m.To, oneLine(m.WaitsFor)}
		shards.add(c, strconv.Itoa(m.Shard))
		longest[c] = max(longest[c], idle)
	}
	var out []string
	for _, c := range shards.order {
		who := shards.names[c]
		what := fmt.Sprintf("shard %s has", who[0])
		if len(who) > 1 {
			what = fmt.Sprintf("%d shards (%s and others) have", len(who), who[0])
		}
		line := fmt.Sprintf("%s made no progress from group %d to group %d for %v", what, c.from, c.to, longest[c].Truncate(time.Second))
		if c.waits != "" {
			line += ": " + c.waits
		}
		for _, g := range s.Groups {
			if g.Leader == "" && (g.GID == c.from || g.GID == c.to) {
				line += s.ifLost(g.GID, g.Servers)
			}
		}
		out = append(out, line)
	}
	return out
}

// LastProgress is when a move last got on, its start at the earliest.
func (m Migration) LastProgress() time.Time {
	if m.Progress != nil && m.Progress.After(m.Started) {
		return *m.Progress
	}
	return m.Started
}

func (s *Status) clocks() []string {
	worst := map[string]float64{}
	s.eachRaft(func(_ uint32, _ int, servers []Server) {
		for _, r := range servers {
			if math.Abs(r.ClockOffset) > math.Abs(worst[r.Node]) {
				worst[r.Node] = r.ClockOffset
			}
		}
	})
	var names []string
	for name, offset := range worst {
		if math.Abs(offset) >= clocksApart {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(-cmp.Compare(math.Abs(worst[a]), math.Abs(worst[b])), cmp.Compare(a, b))
	})
	var out []string
	for _, name := range names {
		side := "ahead of"
		if worst[name] < 0 {
			side = "behind"
		}
		out = append(out, fmt.Sprintf("clocks are apart: that of %s is %.1f s %s the others: check its time service (NTP)", name, math.Abs(worst[name]), side))
	}
	return out
}

// named joins names as people do.
func named(names []string) string {
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d others", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return english.WordSeries(names, "and")
}

// or picks the word that agrees with the number of names.
func or(one, many string, names []string) string { return english.PluralWord(len(names), one, many) }

func plural(n int, one, many string) string {
	return fmt.Sprintf("%d %s", n, english.PluralWord(n, one, many))
}
