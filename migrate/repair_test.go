package migrate

import (
	"testing"

	"shardkv/internal/shard"
)

func TestLateOrdersAreRefused(t *testing.T) {
	config := func(num uint64) shard.Config {
		return shard.Config{Num: num, Owners: []shard.GID{1}, Groups: map[shard.GID]shard.Group{1: {Epoch: 1}}}
	}
	s := New(1, 1, shard.Empty(1))
	s.Advance(config(1))
	for i, step := range []struct {
		order          Order
		want           Outcome
		serves, paused bool
	}{
		{Order{Kind: Recover, Generation: 2}, Done, false, true},
		{Order{Kind: Reset, Config: config(2)}, Late, false, true},
		{Order{Kind: Verify, Generation: 1, Num: 1, Changed: []uint64{0}}, Late, false, true},
		{Order{Kind: Verify, Generation: 2, Num: 1, Changed: []uint64{0}}, Done, true, false},
		{Order{Kind: Pause, Num: 3}, Done, true, true},
		{Order{Kind: Pause, Num: 1}, Done, true, true},
		{Order{Kind: Reset, Config: config(2)}, Late, true, true},
		{Order{Kind: Reset, Config: config(4)}, Done, true, false},
		{Order{Kind: Pause, Num: 3}, Late, true, false},
	} {
		out := s.Execute(step.order)
		if out != step.want || s.Shards[0].Status.Serves() != step.serves || s.Repair.Paused() != step.paused {
			t.Fatalf("step %d: %v, want %v; state %+v", i, out, step.want, s)
		}
	}
}
