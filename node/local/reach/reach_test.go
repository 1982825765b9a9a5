package reach

import (
	"strings"
	"testing"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/membership"
	"shardkv/migrate"
	"shardkv/node/peers/topology"
)

// table has a word in layout for the ctrler and for each group, with a letter for each
// voter. The first one leads. A node that is deaf runs and does not answer.
func table(layout, answering, deaf string) *topology.Table {
	t := &topology.Table{Nodes: map[string]topology.Node{}, Holders: map[shard.GID][]topology.Held{}}
	t.Config.Num, t.Config.Groups = 1, map[shard.GID]shard.Group{}
	id := func(node rune) string { return strings.Repeat(string(node), 32) }
	for _, node := range answering {
		t.Nodes[id(node)] = topology.Node{Answers: true}
	}
	for _, node := range deaf {
		t.Nodes[id(node)] = topology.Node{Member: membership.Member{Alive: true}}
	}
	for i, voters := range strings.Fields(layout) {
		gid := shard.GID(i)
		if gid > 0 {
			t.Config.Groups[gid] = shard.Group{}
		}
		var servers []consensus.Server
		for _, node := range voters {
			servers = append(servers, consensus.Server{ID: id(node) + ".1", Voter: true})
		}
		for j, node := range voters {
			if strings.ContainsRune(answering, node) {
				replica := topology.Replica{GID: gid, Server: servers[j].ID, Leader: servers[0].ID, Servers: servers}
				t.Holders[gid] = append(t.Holders[gid], topology.Held{Node: id(node), Replica: replica})
			}
		}
	}
	return t
}

func TestCutOff(t *testing.T) {
	for _, c := range []struct {
		name, layout, answering, deaf string
		cutOff, anyGroup              bool
	}{
		{"a single node", "a a", "a", "", false, true},
		{"the leader has died", "abc abc abc", "bc", "", false, true},
		{"alone", "abc abc", "a", "", true, false},
		{"a gateway alone", "abc abc", "g", "", true, false},
		{"alone with the ctrler", "a abc", "a", "", true, false},
		{"alone with a group", "abc a b", "a", "", true, true},
		{"a group is down", "abc abc def", "abc", "", false, true},
		{"a group is down with the ctrler", "abc abc def", "def", "", false, true},
		{"the only group is down", "abc def", "abc", "", false, false},
		{"two groups are down", "abc abc def ghi", "abc", "", false, true},
		{"apart with one group of three", "abc abc def ghi", "ghi", "", true, true},
		{"an island with the ctrler", "abc abd cde cef def", "ab", "", true, true},
		{"most groups without the ctrler", "abc abd abe cde cde acd", "cde", "", false, true},
		{"the other side of those", "abc abd abe cde cde acd", "ab", "", true, true},
		{"half of the groups with the ctrler", "abc abd abe cde cde", "ab", "", false, true},
		{"half of the groups without it", "abc abd abe cde cde", "cde", "", true, true},
		{"two of five", "abcde abcde", "de", "", true, false},
		{"the link to a leader is broken", "abc abc", "bc", "a", true, true},
		{"the links to two voters are broken", "abc bcd abd", "ac", "bd", true, false},
		{"the links to two voters of one group are broken", "ace ace abd", "ace", "bd", true, true},
		{"the link to a follower is broken", "abc abc", "ab", "c", false, true},
	} {
		table := table(c.layout, c.answering, c.deaf)
		if err := CutOff(table); (err != nil) != c.cutOff || AnyGroup(table) != c.anyGroup {
			t.Errorf("%s: got %v and %v", c.name, err, AnyGroup(table))
		}
	}
}

// The replica behind a broken link knows no leader, while the others go on following theirs.
func TestCutOffWhicheverReplicaLacksItsLeader(t *testing.T) {
	for lacking := range 2 {
		table := table("bcd abc", "bcd", "a")
		table.Holders[1][lacking].Leader = ""
		if CutOff(table) == nil {
			t.Errorf("replica %d knows no leader: not cut off", lacking)
		}
	}
}

func TestNotCutOffOnceAnotherLeads(t *testing.T) {
	table := table("bcd abc", "bcd", "a")
	elected := &table.Holders[1][1]
	elected.Leading = true
	elected.Leader = elected.Server
	if err := CutOff(table); err != nil {
		t.Error(err)
	}
}

// Group 2 has left the config. Its clients are at stake until its shards have moved.
func TestCutOffFromALeavingGroup(t *testing.T) {
	for _, c := range []struct {
		name, answering, deaf string
		status                migrate.Status
		cutOff                bool
	}{
		{"it has yet to take the config", "abcef", "d", migrate.Serving, true},
		{"its shard is being copied", "abcef", "d", migrate.Leaving, true},
		{"most of its voters are deaf", "abcf", "de", migrate.Leaving, true},
		{"its shard is frozen, so any replica hands it over", "abcef", "d", migrate.BePulling, false},
		{"its shard has moved", "abcef", "d", migrate.Absent, false},
		{"it is down for everybody", "abcf", "", migrate.Leaving, false},
		{"only a follower is deaf", "abcde", "f", migrate.Leaving, false},
	} {
		table := table("abc abc def", c.answering, c.deaf)
		delete(table.Config.Groups, 2)
		replicas := table.Holders[2]
		replicas[0].States[migrate.Serving] = 1 // what a replica that lags still reports
		newest := &replicas[len(replicas)-1]
		newest.Applied = 9
		newest.States = [migrate.Statuses]int{}
		newest.States[c.status] = 1
		if err := CutOff(table); (err != nil) != c.cutOff {
			t.Errorf("%s: got %v", c.name, err)
		}
	}
}

// The only group in the config is down, while its predecessor has yet to hand its shards over.
func TestALeavingGroupKeepsNodesInService(t *testing.T) {
	table := table("abc abc def", "abc", "")
	delete(table.Config.Groups, 1)
	if AnyGroup(table) {
		t.Error("a group without shards counts")
	}
	for i := range table.Holders[1] {
		table.Holders[1][i].States[migrate.Leaving] = 1
	}
	if err := CutOff(table); err != nil || !AnyGroup(table) {
		t.Errorf("got %v and %v", err, AnyGroup(table))
	}
}
