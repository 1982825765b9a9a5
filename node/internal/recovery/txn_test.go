package recovery

import (
	"strings"
	"testing"

	"shardkv/internal/shard"
)

// Group 1 is lost with shard 1. Group 2 has shards 2 and 3.
func TestHalfApplied(t *testing.T) {
	one, two := []shard.ID{1}, []shard.ID{2}
	v := survey{"b": {Replicas: []replica{{GID: 2, Transactions: transactions{
		Serves:    []shard.ID{2, 3},
		Intents:   map[string]intents{"undecided": {1, two}, "decided": {1, two}, "elsewhere": {3, two}},
		Decisions: map[string][]shard.ID{"prepared": one, "unprepared": one},
	}}}}}
	survivor := transactions{
		Serves:    one,
		Intents:   map[string]intents{"prepared": {2, one}, "forgotten": {2, one}},
		Decisions: map[string][]shard.ID{"decided": two},
	}
	for want, left := range map[string]transactions{"forgotten:undecided:unprepared:": survivor, "decided:prepared:undecided:unprepared:": {}} {
		got := ""
		for _, line := range v.halfApplied(1, left) {
			got += strings.Fields(line)[1]
		}
		if got != want {
			t.Errorf("listed %s, want %s", got, want)
		}
	}
}
