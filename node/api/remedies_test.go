package api

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestProblemsNameTheirCommands(t *testing.T) {
	up := func(name string, applied uint64) Server {
		return Server{Node: name, Voter: true, Alive: true, Applied: applied}
	}
	down := func(name string) Server { return Server{Node: name, Voter: true} }
	minority := []Server{up("a", 1), up("b", 2), down("c"), down("d"), down("e")}
	for command, edit := range map[string]func(*Status, *Group){
		"node remove c":            func(_ *Status, g *Group) { g.Servers = minority[:3] },
		"node remove 'my host'":    func(_ *Status, g *Group) { g.Servers = append(g.Servers, Server{Node: "my host"}) },
		"node remove e":            func(_ *Status, g *Group) { g.Leader, g.Servers, g.InConfig = "", minority, false },
		"group recover 2 --from b": func(_ *Status, g *Group) { g.Leader, g.Servers = "", minority },
		"group abandon 2":          func(_ *Status, g *Group) { g.Leader, g.Servers = "", nil },
		"ctrler recover --from b":  func(s *Status, _ *Group) { s.Ctrler = Ctrler{Servers: minority} },
	} {
		s := Status{Cluster: ClusterInfo{ID: "c", Version: 2}, Ctrler: Ctrler{Leader: "a"}}
		for gid := range uint32(2) {
			s.Groups = append(s.Groups, Group{GID: gid + 1, Formed: true, InConfig: true, Leader: "a", Servers: []Server{up("a", 1)}})
		}
		edit(&s, &s.Groups[1])
		s.Diagnose(time.Time{})
		if text := strings.Join(s.Problems, "\n"); !strings.Contains(text, "`shardkv "+command+"`") || strings.Count(text, "for good, run") != len(s.Problems) {
			t.Errorf("not every line leads to %s:\n%s", command, text)
		}
	}
}

func TestRemedyForADrainCutShort(t *testing.T) {
	s := Status{Members: []Member{
		{Node: "a", Draining: true, Groups: []uint32{1}},
		{Node: "b", Draining: true, Groups: []uint32{1}, Alive: true},
		{Node: "c", Draining: true},
	}}
	s.Diagnose(time.Time{})
	text := strings.Join(s.Problems, "\n")
	if !strings.Contains(text, "a is down before the end of its drain") || strings.Count(text, "scale up again") != 1 {
		t.Error(text)
	}
}

func TestRemedyForADrainedGroup(t *testing.T) {
	for want, m := range map[string]Member{
		"no shard: to retire it, stop f and run `shardkv node remove f`": {Groups: []uint32{4}},
		"no shard: to retire it, restart f without 4 in roles.groups":    {Groups: []uint32{1, 4}},
	} {
		m.Node, m.Alive = "f", true
		s := Status{Cluster: ClusterInfo{ID: "c", Version: 2, GroupReplicas: 3}, Ctrler: Ctrler{Leader: "a"}, Members: []Member{m}, Groups: []Group{
			{GID: 1, Formed: true, InConfig: true, Leader: "a"},
			{GID: 4, Formed: true, Servers: []Server{{Node: "f", Voter: true, Alive: true}}},
		}}
		if s.Diagnose(time.Time{}); len(s.Problems) != 1 || !strings.HasSuffix(s.Problems[0], want) {
			t.Errorf("got %q, want %q", s.Problems, want)
		}
	}
}

func TestWarningOfFewVoters(t *testing.T) {
	for _, c := range []struct{ nodes, voters, warnings int }{{1, 1, 0}, {3, 1, 2}, {2, 2, 2}, {3, 3, 0}} {
		s := Status{
			Cluster: ClusterInfo{ID: "c", CtrlerReplicas: c.voters, GroupReplicas: c.voters}, Ctrler: Ctrler{Leader: "a"},
			Groups: []Group{{GID: 1, Formed: true, InConfig: true, Leader: "a"}}, Members: slices.Repeat([]Member{{Alive: true}}, c.nodes),
		}
		if s.Diagnose(time.Time{}); s.Warnings == nil || len(s.Warnings) != c.warnings || len(s.Problems) > 0 {
			t.Errorf("%+v: warnings %q, problems %q", c, s.Warnings, s.Problems)
		}
	}
}
