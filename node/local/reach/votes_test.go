package reach

import (
	"strings"
	"testing"
	"time"

	"shardkv/internal/shard"
	"shardkv/node/peers/topology"
)

// viewOf is the view of node c, to which group 1 is assigned. Node x had its name before.
func viewOf(layout, answering string) View {
	v := View{ID: strings.Repeat("c", 32), Name: "c", Table: table(layout, answering, "")}
	v.Registry.Cluster.ID = "id"
	v.Registry.Cluster.GroupReplicas = 3
	v.Registry.Layout.Groups = map[shard.GID][]string{1: {"c"}}
	v.Registry.Names = map[string]string{strings.Repeat("x", 32): "c"}
	v.Table.Leaders = map[shard.GID]string{}
	for gid, held := range v.Table.Holders {
		if held[0].Server == held[0].Leader {
			held[0].Ready = true
			v.Table.Leaders[gid] = held[0].Node
		}
	}
	return v
}

func TestVotes(t *testing.T) {
	for _, c := range []struct {
		name, layout, answering string
		change                  func(group1 []topology.Held)
		passes, keepsPassing    bool
	}{
		{"all is well", "abc abc", "abc", nil, true, true},
		{"another host is down", "abc abc", "ac", nil, true, true},
		{"cut off", "abc abc", "c", nil, false, false},
		{"a new disk", "abx abx", "abc", nil, false, false},
		{"its old vote is yet to move elsewhere", "abc abc abx", "abc", nil, false, false},
		{"its group lacks a voter", "abc ab", "abc", nil, false, true},
		{"it replaces a dead host", "abc abd", "abc", nil, false, true},
		{"it relieves a live host", "abc abd", "abcd", nil, true, true},
		{"an election", "bca abc", "bc", nil, false, true},
		{"the other voters are down", "abc dec abc", "abc", nil, true, true},
		{"behind", "abc abc", "abc", func(g []topology.Held) { g[0].Applied = 9 }, false, true},
		{"failed", "abc abc", "abc", func(g []topology.Held) { g[2].Fault = "damaged" }, false, false},
		{"stalled", "abc abc", "abc", func(g []topology.Held) { g[0].Servers[2].StandsStill = time.Minute }, false, false},
	} {
		view := viewOf(c.layout, c.answering)
		if c.change != nil {
			c.change(view.Table.Holders[1])
		}
		if err := new(Votes).Check(view); (err == nil) != c.passes {
			t.Errorf("%s, after a start: %v", c.name, err)
		}
		var votes Votes
		if err := votes.Check(viewOf("abc abc", "abc")); err != nil {
			t.Fatal(err)
		}
		if err := votes.Check(view); (err == nil) != c.keepsPassing {
			t.Errorf("%s, later: %v", c.name, err)
		}
	}
}

func TestVoterCatchesUpUnderWrites(t *testing.T) {
	var votes Votes
	for _, c := range []struct {
		leader, own uint64
		passes      bool
	}{{100, 10, false}, {200, 90, false}, {300, 290, true}} {
		view := viewOf("abc abc", "abc")
		view.Table.Holders[1][0].Applied = c.leader
		view.Table.Holders[1][2].Applied = c.own
		if err := votes.Check(view); (err == nil) != c.passes {
			t.Errorf("at %d of %d: %v", c.own, c.leader, err)
		}
	}
}
