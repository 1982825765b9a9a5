package machine

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// KeysFrom calls fn for the keys of a shard in all databases until it returns false,
// whether they are served, locked or expired. It begins at a key that an earlier call
// has shown, or at the first if from is nil. The slices are valid during the call only.
func (v *View) KeysFrom(r Reader, s shard.ID, from *kv.Key, fn func(db uint8, key []byte, val kv.Value) bool) {
	birth, more := v.shards[s].birth, true
	var start []byte
	if from != nil {
		start = appendPlace(appendKeyPrefix(nil, s, birth, from.DB), []byte(from.Name))
	}
	for _, db := range v.Databases(r, s) {
		prefix := appendKeyPrefix(nil, s, birth, db)
		if slices.Compare(start, prefix) < 0 {
			start = prefix
		}
		if !more || from != nil && db < from.DB {
			continue
		}
		r.Scan(prefix, start, func(row, value []byte) bool {
			val, ok := readValue(r, row, value)
			more = ok && fn(db, row[len(prefix)+hashLen:], val)
			return more
		})
	}
}
