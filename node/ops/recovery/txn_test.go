package recovery

import (
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// Group 1 is lost with shard 1. Group 2 has shards 2 and 3.
func TestHalfApplied(t *testing.T) {
	one, two := []shard.ID{1}, []shard.ID{2}
	v := survey{"b": {Replicas: []replica{{GID: 2, Transactions: transactions{
		Serves:    []shard.ID{2, 3},
		Intents:   map[string]intents{"undecided": {Home: 1, Shards: two}, "decided": {Home: 1, Shards: two}, "elsewhere": {Home: 3, Shards: two}},
		Decisions: map[string][]shard.ID{"prepared": one, "unprepared": one},
	}}}}}
	survivor := transactions{
		Serves:    one,
		Intents:   map[string]intents{"prepared": {Home: 2, Shards: one}, "forgotten": {Home: 2, Shards: one}},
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

func TestWarningNamesShardsAndKeysOnce(t *testing.T) {
	var table txn.Table
	var in intents
	for part := 1; part <= 3; part++ {
		ops := []txn.Op{{Key: kv.Key{Name: "a\nb"}, Write: new(kv.Write)}, {Key: kv.Key{Name: "only read"}}}
		table.Add(&txn.Record{Step: txn.Step{Shard: 2, Home: 1, Part: part, Link: txn.Continued, Ops: ops}}, shard.Map{})
	}
	for _, rec := range table.All() {
		in = in.with(&table, rec)
	}
	parts := transactions{Intents: map[string]intents{"x": in}}
	older := transactions{Intents: map[string]intents{"x": {Home: 1, Shards: []shard.ID{3, 3}}}}
	home := transactions{Decisions: map[string][]shard.ID{"x": {2}}}
	for want, other := range map[string]transactions{
		`shards [2 3] may be rolled back while others stay; its keys include "a\nb"`: older,
		`shards [2] may be missing; its keys include "a\nb"`:                         home,
	} {
		v := survey{"b": {Replicas: []replica{{GID: 2, Transactions: other}}}}
		if lines := v.halfApplied(1, parts); len(lines) != 1 || !strings.HasSuffix(lines[0], want) {
			t.Errorf("got %q, want %s", lines, want)
		}
	}
}
