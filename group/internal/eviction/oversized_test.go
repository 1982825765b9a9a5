package eviction

import (
	"testing"

	"shardkv/internal/cache"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

func TestPickLooksAtAnOversizedKeyAgain(t *testing.T) {
	large := kv.Value{Bytes: 2000, ExpireAt: 1}
	small := kv.Value{Bytes: 10, ExpireAt: 1}
	for name, tc := range map[string]struct {
		value      kv.Value
		index      uint64
		busy, kept bool
		moving     bool
		victims    string
	}{
		"still large":       {value: large, index: 2, kept: true, victims: "noted"},
		"locked":            {value: large, index: 2, busy: true, kept: true},
		"shards are moving": {value: large, index: 2, moving: true, kept: true, victims: "old"},
		"trimmed":           {value: small, index: 2, victims: "old"},
		"deleted":           {index: 2, victims: "old"},
		"without an expiry": {value: kv.Value{Bytes: 2000}, index: 2, victims: "old"},
		"not published yet": {index: 1, kept: true, victims: "old"},
	} {
		d := &database{recency: cache.NewRecency(), oversized: map[string]uint64{"noted": 1}}
		victims, stuck := d.pick(cache.Keyspace{
			Usage:  cache.Usage{Volatile: true, Allowance: 1000, Bytes: 2500, Keys: 2, Exact: true},
			Shards: 1,
			Get:    func([]byte) (kv.Value, bool) { return tc.value, tc.value.Bytes > 0 },
			Busy:   func([]byte) bool { return tc.busy },
			Walk: func(_ shard.ID, _ uint64, _ int, visit func([]byte, kv.Value)) (uint64, bool) {
				visit([]byte("old"), small)
				return 0, true
			},
		}, tc.index, tc.moving)
		got := ""
		for _, v := range victims {
			got += string(v.Key)
		}
		if _, kept := d.oversized["noted"]; got != tc.victims || kept != tc.kept || stuck != tc.busy {
			t.Errorf("%s: victims %q, kept %v, stuck %v", name, got, kept, stuck)
		}
	}
}
