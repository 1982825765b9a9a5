package txn

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"shardkv/internal/shard"
)

const (
	queryKeys  = 1024
	queryBytes = 512 << 10     // of their names
	waveKeys   = 8 * queryKeys // of the queries that are under way together
)

// groupBy divides keys by a property, in ascending order of it.
func groupBy[P cmp.Ordered](keys []*key, property func(*key) P) (groups [][]*key) {
	by := map[P][]*key{}
	for _, k := range keys {
		p := property(k)
		by[p] = append(by[p], k)
	}
	for _, p := range slices.Sorted(maps.Keys(by)) {
		groups = append(groups, by[p])
	}
	return groups
}

// limited divides groups of keys further, so that each fits a query.
func limited(groups [][]*key) (parts [][]*key) {
	for _, keys := range groups {
		for len(keys) > 0 {
			n := 0
			for size := 0; n < min(len(keys), queryKeys) && size < queryBytes; n++ {
				size += len(keys[n].op.Key.Name)
			}
			parts, keys = append(parts, keys[:n]), keys[n:]
		}
	}
	return parts
}

// waves yields the queries in runs, each of which ends once it has so many keys.
func waves(queries []Query, keys int) iter.Seq[[]Query] {
	return func(yield func([]Query) bool) {
		for len(queries) > 0 {
			n := 0
			for sum := 0; n < len(queries) && sum < keys; n++ {
				sum += len(queries[n].Ops)
			}
			if !yield(queries[:n]) {
				return
			}
			queries = queries[n:]
		}
	}
}

func opsOf(keys []*key) []Op {
	ops := make([]Op, len(keys))
	for i, k := range keys {
		ops[i] = k.op
	}
	return ops
}

// sortedSet sorts shards in place, and drops those that repeat.
func sortedSet(shards []shard.ID) []shard.ID {
	slices.Sort(shards)
	return slices.Compact(shards)
}
