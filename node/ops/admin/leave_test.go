package admin

import (
	"strings"
	"testing"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/config"
	"shardkv/node/peers/topology"
)

// If this fails, a node that leaves stays a member whose server id it does not know
// (its file is damaged) or does not use any more, and its group counts on it.
func TestLocalServers(t *testing.T) {
	self := strings.Repeat("a", 32)
	b, c := strings.Repeat("b", 32), strings.Repeat("c", 32)
	leader := topology.Replica{GID: 2, Running: true, Ready: true, Term: 3, Server: b + ".1", Servers: []consensus.Server{
		{ID: self + ".1", Voter: true}, {ID: b + ".1", Voter: true}, {ID: c + ".1", Voter: true}, {ID: self + ".2"},
	}}
	replicas := map[string]topology.Replica{b: leader, c: {GID: 2, Running: true, Server: c + ".1"}}
	servers := serversOf(self, 2, replicas)
	if len(servers) != 2 || servers[0].server != self+".1" || servers[1].server != self+".2" || servers[0].gid != 2 {
		t.Fatalf("%+v", servers)
	}
	for _, s := range servers {
		if err := s.checkRemoval(); err != nil {
			t.Error(err)
		}
	}
	replicas[self] = topology.Replica{GID: 2, Running: true, Server: self + ".2"}
	delete(replicas, c) // one of the two other voters answers, and this node's newer replica
	if err := serversOf(self, 2, replicas)[0].checkRemoval(); err == nil {
		t.Error("a group may be left that has no live majority then")
	}
	alone := localServer{gid: 2, node: self, members: leader.Servers[:1]}
	if err := alone.checkRemoval(); err == nil || !strings.Contains(err.Error(), "the only voter of group 2") {
		t.Errorf("its only voter: %v", err)
	}
	if got := serversOf(strings.Repeat("d", 32), 2, replicas); len(got) > 0 {
		t.Errorf("a stranger sits at %+v", got)
	}
}

// If this fails, nobody hears that a group has become thin, or people are told so
// while a further copy takes the place.
func TestWhatALeaverLeaves(t *testing.T) {
	const self = "a"
	for _, c := range []struct {
		voters, dead, copies int // beside this node
		want                 api.Left
	}{
		{2, 0, 0, api.Left{GID: 2, Voters: 2, Wanted: 3}},
		{1, 0, 0, api.Left{GID: 2, Voters: 1, Wanted: 3}},
		{2, 0, 1, api.Left{GID: 2, Voters: 3, Wanted: 3, Tolerates: 1}},
		{4, 0, 0, api.Left{GID: 2, Voters: 4, Wanted: 5, Tolerates: 1}},
		{4, 1, 0, api.Left{GID: 2, Voters: 4, Wanted: 5}},
		{4, 1, 3, api.Left{GID: 2, Voters: 5, Wanted: 5, Tolerates: 1}},
	} {
		s := localServer{gid: 2, node: self, members: []consensus.Server{{ID: self + ".1", Voter: true}}, answers: map[string]bool{self: true}}
		for i := range c.voters + c.copies {
			node := string(rune('b' + i))
			s.members = append(s.members, consensus.Server{ID: node + ".1", Voter: i < c.voters})
			s.answers[node] = i >= c.dead
		}
		if got, votes := s.afterRemoval(c.want.Wanted); got != c.want || !votes {
			t.Errorf("%+v: %+v, %v", c, got, votes)
		}
		s.members[0].Voter = false
		if _, votes := s.afterRemoval(3); votes {
			t.Error("a copy votes")
		}
	}
}

// If this fails, a node whose own replica is down leaves a group that nobody can be
// asked about, or cannot leave for one that never formed.
func TestWhomToAskBeforeLeaving(t *testing.T) {
	a := &Service{cfg: config.Config{Roles: config.Roles{Groups: []shard.GID{2}}}}
	if !a.takesPart(2, true) || a.takesPart(2, false) || a.takesPart(3, true) || a.takesPart(0, true) {
		t.Error("wrong groups may count on this node")
	}
	if a.cfg.Roles.Ctrler = true; !a.takesPart(0, false) {
		t.Error("the ctrler may not count on this node")
	}
}
