package api

import (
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
