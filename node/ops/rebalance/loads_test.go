package rebalance

import (
	"testing"

	"shardkv/internal/shard"
	"shardkv/node/peers/topology"
)

// If this fails, a new leader of the ctrler checks a drain's disk space as if a group were empty.
func TestUnsizedGroup(t *testing.T) {
	table := &topology.Table{
		Config:  shard.Config{Groups: map[shard.GID]shard.Group{1: {}, 2: {}}},
		Nodes:   map[string]topology.Node{"a": {Answers: true}, "dead": {}},
		Leaders: map[shard.GID]string{1: "a"},
	}
	measured := loads{sized: map[shard.GID]bool{1: true}}
	for leader, want := range map[string]shard.GID{"": 0, "dead": 0, "a": 2} {
		table.Leaders[2] = leader
		if got := measured.unsized(table); got != want {
			t.Errorf("with the leader %q, group %d is to be measured, want %d", leader, got, want)
		}
	}
}
