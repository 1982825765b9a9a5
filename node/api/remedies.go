package api

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ifLost names the command for a Raft group whose majority does not come back;
// "" while it has one, or is not needed.
func (s *Status) ifLost(gid uint32, servers []Server) string {
	var survivor Server
	for _, r := range servers {
		if r.Alive && r.FailedBecause == "" && (!survivor.Alive || r.Applied > survivor.Applied) {
			survivor = r
		}
	}
	const lost = "; if the majority is lost for good, run "
	switch live, all := CountVoters(servers); {
	case live > all/2 || s.Drained(gid):
		return ""
	case survivor.Alive && gid == 0:
		return fmt.Sprintf(lost+"`shardkv ctrler recover --from %s`", ShellWord(survivor.Node))
	case survivor.Alive:
		return fmt.Sprintf(lost+"`shardkv group recover %d --from %s`", gid, ShellWord(survivor.Node))
	case gid == 0:
		return lost + "`shardkv ctrler recover --from NODE` once a replica runs"
	}
	return fmt.Sprintf("; if every replica is lost for good, run `shardkv group abandon %d`", gid)
}

// ifGone names the commands that remove those of the nodes that are down.
func (s *Status) ifGone(names ...string) string {
	var commands []string
	for _, name := range slices.Compact(names) {
		if m := s.member(name); m == nil || !m.Alive && !m.Deaf {
			commands = append(commands, "`shardkv node remove "+ShellWord(name)+"`")
		}
	}
	if len(commands) == 0 {
		return ""
	}
	return "; if " + or("it is", "they are", commands) + " gone for good, run " + named(commands)
}

// retire says how to be rid of the running replicas of a drained group. Without a leader
// it can take no new voter, and node leave refuses its last ones.
func (s *Status) retire(gid uint32, servers []Server) string {
	var steps []string
	for _, r := range servers {
		switch m := s.member(r.Node); {
		case m == nil || !m.Alive:
		case m.Ctrler || len(m.Groups) > 1:
			steps = append(steps, fmt.Sprintf("restart %s without %d in roles.groups", r.Node, gid))
		default:
			steps = append(steps, fmt.Sprintf("stop %s and run `shardkv node remove %s`", r.Node, ShellWord(r.Node)))
		}
	}
	text := "to retire it, " + strings.Join(steps, ", then ")
	if slices.ContainsFunc(servers, func(r Server) bool { return r.Leader }) {
		text += "; to use it, start another node with that role"
	}
	return text
}

var plainWord = regexp.MustCompile(`^[\w./-]+$`)

// ShellWord quotes a node's name or a path if a shell would not take it as it is.
func ShellWord(name string) string {
	if plainWord.MatchString(name) {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

// halfDrained names the nodes that stopped during their drain, as a pod does when its grace period ends.
func (s *Status) halfDrained() (out []string) {
	for _, m := range s.Members {
		if m.Draining && !m.Alive && (m.Ctrler || len(m.Groups) > 0) {
			out = append(out, m.Node+" is down before the end of its drain: unless its disk is lost, start the node again; on Kubernetes, scale up again")
		}
	}
	return out
}

// Drained says whether a group is out of the config and nothing waits for it.
func (s *Status) Drained(gid uint32) bool {
	return slices.ContainsFunc(s.Groups, func(g Group) bool { return g.GID == gid && !g.InConfig && g.Unserved == 0 }) &&
		!slices.ContainsFunc(s.Migrations, func(m Migration) bool { return m.From == gid || m.To == gid })
}
