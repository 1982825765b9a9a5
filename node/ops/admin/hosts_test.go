package admin

import (
	"testing"

	"shardkv/internal/consensus"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/membership"
	"shardkv/node/api"
	"shardkv/node/peers/catalog"
	"shardkv/node/peers/topology"
)

// ctrlerOfThree returns a ctrler whose files state these counts: 0 is a dead node,
// -1 one that only gossip hears.
func ctrlerOfThree(recorded int, files [3]int) (*topology.Table, catalog.Registry) {
	t := &topology.Table{Nodes: map[string]topology.Node{}, Leaders: map[shard.GID]string{0: "a"}}
	leader := topology.Replica{Ready: true, Applied: 9}
	for i, id := range []string{"a", "b", "c"} {
		leader.Servers = append(leader.Servers, consensus.Server{ID: id + ".1", Voter: true})
		t.Nodes[id] = topology.Node{
			Member: membership.Member{Ctrler: true, Alive: files[i] != 0}, Answers: files[i] > 0,
			Report: topology.Report{Node: id, Replicas: []topology.Replica{{}}, Counts: topology.Counts{Ctrler: reconcile.Count{Voters: files[i], Explicit: true}}},
		}
	}
	t.Holders = map[shard.GID][]topology.Held{0: {{Node: "a", Replica: leader}}}
	reg := catalog.Registry{At: 9}
	reg.Cluster.CtrlerReplicas, reg.Hosts.Voters = 1, map[shard.GID]int{0: recorded}
	return t, reg
}

func TestNewCounts(t *testing.T) {
	for name, c := range map[string]struct {
		recorded, want int
		files          [3]int
	}{
		"a dead member has no say": {3, 1, [3]int{1, 1, 0}},
		"a live one is awaited":    {3, 0, [3]int{1, 1, -1}},
		"a minority":               {3, 0, [3]int{1, 0, 0}},
		"grown at version 1":       {0, 3, [3]int{1, 3, 3}},
	} {
		table, reg := ctrlerOfThree(c.recorded, c.files)
		if got := newCounts(table, reg, []shard.GID{0}, func(shard.GID) int { return 0 })[0]; got != c.want {
			t.Errorf("%s: %d is recorded, want %d", name, got, c.want)
		}
	}
}

func TestAutoCounts(t *testing.T) {
	for name, c := range map[string]struct {
		recorded, planned, want int
		explicitRoles           bool
	}{
		"no room":            {recorded: 1, planned: 1},
		"room":               {recorded: 1, planned: 3, want: 3},
		"three pinned hosts": {recorded: 1, explicitRoles: true, want: 3},
		"it never falls":     {recorded: 5, planned: 3},
	} {
		table, reg := ctrlerOfThree(c.recorded, [3]int{1, 1, 1})
		for id, n := range table.Nodes {
			n.Report.Counts.Ctrler = reconcile.Auto
			n.Report.Host.Auto = !c.explicitRoles
			table.Nodes[id] = n
		}
		if got := newCounts(table, reg, []shard.GID{0}, func(shard.GID) int { return c.planned })[0]; got != c.want {
			t.Errorf("%s: %d is recorded, want %d", name, got, c.want)
		}
	}
}

func TestOldCountShrinksNothing(t *testing.T) {
	table, reg := ctrlerOfThree(1, [3]int{1, 1, 1})
	if !goalOf(table, reg, 0).Shrink {
		t.Error("it does not shrink")
	}
	if reg.At--; goalOf(table, reg, 0).Voters != 0 {
		t.Error("an old registry is believed")
	}
	if table, reg = ctrlerOfThree(1, [3]int{3, 3, 3}); goalOf(table, reg, 0).Shrink {
		t.Error("it shrinks against the files")
	}
}

func TestNeededNodeIsNotRemoved(t *testing.T) {
	a, b := api.Server{Node: "a", Voter: true, Alive: true}, api.Server{Node: "b", Voter: true}
	for name, c := range map[string]struct {
		group  api.Group
		needed bool
	}{
		"a majority is left": {api.Group{InConfig: true, Leader: "a", Servers: []api.Server{a, a, b}}, false},
		"a stale leader":     {api.Group{InConfig: true, Leader: "a", Servers: []api.Server{a, b}}, true},
		"all are down":       {api.Group{InConfig: true}, true},
		"not yet drained":    {api.Group{Unserved: 1}, true},
		"drained":            {api.Group{}, false},
	} {
		c.group.GID = 1
		s := api.Status{Ctrler: api.Ctrler{Leader: "a", Servers: []api.Server{a}}, Groups: []api.Group{c.group}}
		if err := checkDispensable(s, "b"); (err != nil) != c.needed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRemovalAwaitsSuccessor(t *testing.T) {
	g := api.Group{Servers: []api.Server{{Voter: true, Alive: true}}}
	for _, alive := range []bool{false, true} {
		s := api.Status{Members: []api.Member{{Ctrler: true, Alive: true}, {Ctrler: true, Alive: alive}}}
		if awaitsVoter(s, g, 2) != alive || awaitsVoter(s, g, 1) {
			t.Errorf("wrong with a successor that is alive: %v", alive)
		}
	}
}
