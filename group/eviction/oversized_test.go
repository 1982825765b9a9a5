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
		victims    string
	}{
		"still large":       {value: large, index: 2, kept: true, victims: "noted"},
		"locked":            {value: large, index: 2, busy: true, kept: true},
		"trimmed":           {value: small, index: 2, victims: "old"},
		"deleted":           {index: 2, victims: "old"},
		"without an expiry": {value: kv.Value{Bytes: 2000}, index: 2, victims: "old"},
		"not published yet": {index: 1, kept: true, victims: "old"},
	} {
		d := &database{oversized: map[string]oversizedKey{"noted": {index: 1}}}
		choice := d.pick(cache.Keyspace{
			Usage:       cache.Usage{Volatile: true, Allowance: 1000, Bytes: 2500, Keys: 2, Exact: true},
			KeysByShard: []int64{2},
			LastUse:     func(shard.ID, uint64) int64 { return 0 },
			Get:         func([]byte) (kv.Value, bool) { return tc.value, tc.value.Bytes > 0 },
			Busy:        func([]byte) bool { return tc.busy },
			Walk: func(_ shard.ID, _ uint64, _ int, visit func([]byte, kv.Value)) (uint64, bool) {
				visit([]byte("old"), small)
				return 0, true
			},
		}, tc.index, 1000)
		got := ""
		for _, v := range choice.Victims {
			got += string(v.Key)
		}
		if _, kept := d.oversized["noted"]; got != tc.victims || kept != tc.kept || choice.Stuck != tc.busy {
			t.Errorf("%s: victims %q, kept %v, stuck %v", name, got, kept, choice.Stuck)
		}
	}
}
