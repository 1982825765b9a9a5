package machine

import (
	"shardkv/group/databases"
	"shardkv/internal/shard"
)

// EmptyShards returns how many of n shards, counted from first, certainly have no key in a database.
// It takes one scan, where a walk of each shard would seek in every table of the store.
func (v *View) EmptyShards(r Reader, first shard.ID, n int, db uint8) int {
	// The rows of the first prefix are of another kind than the rest, and a scan covers one kind.
	inFirstPrefix := func(s shard.ID) bool { return v.shards[s].gens.Prefix(db) == databases.Prefix{} }
	last := first
	for int(last-first)+1 < n && inFirstPrefix(last+1) == inFirstPrefix(first) {
		last++
	}
	empty := int(last-first) + 1
	r.ScanRange(v.keyPrefix(first, db), above(v.keyPrefix(last, db)), false, func(row, _ []byte) bool {
		s, _ := copyOf(row)
		empty = int(s - first)
		return false
	})
	return empty
}
