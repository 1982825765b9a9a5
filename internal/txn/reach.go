package txn

import "shardkv/internal/shard"

// Reach is a hash of the groups and databases that a commit uses, and so of what it may have to wait for.
type Reach uint64

// reachOf has 48 bits for groups, and 16 for databases.
func reachOf(gid shard.GID, db uint8) Reach { return 1<<(gid%48) | 1<<(48+db%16) }

// Reach covers the keys that the attempt has used so far.
func (a *Attempt) Reach() (r Reach) {
	for _, k := range a.used {
		r |= reachOf(a.cluster.Group(k.shard), k.op.Key.DB)
	}
	return r
}

// Reach covers the shares of the batch.
func (b *SpanningBatch) Reach() (r Reach) {
	for i := range b.Shares {
		r |= reachOf(b.Shares[i].Group, b.commands[0].DB)
	}
	return r
}
