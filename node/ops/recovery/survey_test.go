package recovery

import (
	"slices"
	"testing"

	"shardkv/internal/shard"
)

func TestClosedReplicasOfTheEpochCount(t *testing.T) {
	v := survey{
		"current":  {Closed: map[shard.GID]uint64{1: 2}},
		"former":   {Closed: map[shard.GID]uint64{1: 1}},
		"unformed": {Closed: map[shard.GID]uint64{1: 0}},
		"other":    {Closed: map[shard.GID]uint64{2: 2}},
	}
	for epoch, want := range map[uint64][]string{0: {"current", "former"}, 2: {"current"}, 3: nil} {
		if got := v.closed(1, epoch); !slices.Equal(got, want) {
			t.Errorf("epoch %d: closed on %v, want %v", epoch, got, want)
		}
	}
}

func TestLaterTermRanksBeforeLongerLog(t *testing.T) {
	v := survey{"n": {Replicas: []replica{{Server: "a", LastTerm: 1, LastLog: 9}, {Server: "b", LastTerm: 2, LastLog: 4}, {Server: "c", LastTerm: 2, LastLog: 5}}}}
	if list := v.of(0); list[0].Server != "c" || list[1].Server != "b" {
		t.Errorf("%+v", list)
	}
}
