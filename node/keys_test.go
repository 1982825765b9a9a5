package node

import (
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/peers/topology"
)

// Group 2 has left and is down. Its keys count as unknown until group 1 has them.
func TestKeysOfADeadDonorAreUnknown(t *testing.T) {
	for serving, want := range map[int]int64{1: -1, 2: 7} {
		leader := topology.Held{Node: "a", Replica: topology.Replica{Keys: 7, Leading: true}}
		leader.States[migrate.Serving] = serving
		table := &topology.Table{
			Config:  shard.Config{Owners: []shard.GID{1, 1}},
			Leaders: map[shard.GID]string{1: "a"}, Holders: map[shard.GID][]topology.Held{1: {leader}},
		}
		if got := countKeys(table, map[shard.GID]placement.Group{1: {}, 2: {}}); got != want {
			t.Errorf("%d of 2 shards served: %d keys, want %d", serving, got, want)
		}
	}
}

// The news that a leads has come, and its report has not.
func TestKeysOfALeaderWithoutAReportAreUnknown(t *testing.T) {
	follower := topology.Held{Node: "a"}
	follower.States[migrate.Serving] = 1
	for _, held := range [][]topology.Held{nil, {follower}} {
		table := &topology.Table{
			Config:  shard.Config{Owners: []shard.GID{1}},
			Leaders: map[shard.GID]string{1: "a"}, Holders: map[shard.GID][]topology.Held{1: held},
		}
		if got := countKeys(table, map[shard.GID]placement.Group{1: {}}); got != -1 {
			t.Errorf("reports %v: %d keys", held, got)
		}
	}
}
