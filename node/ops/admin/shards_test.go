package admin

import (
	"testing"

	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/peers/inspect"
)

// If this fails, status looks for a leader that is there: the shard only waits for
// those before it.
func TestWhatAQueuedShardWaitsFor(t *testing.T) {
	h := inspect.Shard{Shard: 3, Status: migrate.Pulling, Num: 2, Peer: 1}
	for leading, want := range map[bool]string{true: "its turn", false: "a leader of group 2"} {
		m := moves{held: map[shard.GID][]heldShards{2: {{"a", inspect.ShardReport{Leading: leading}}}}}
		if got := m.one(2, h).WaitsFor; got != want {
			t.Errorf("leader %v: waits for %q, want %q", leading, got, want)
		}
	}
}
