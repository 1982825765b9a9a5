package txn

import "shardkv/internal/kv"

// WatchTTL is how long a watch lasts at least, in ms. Its row lasts up to twice as
// long, so that watching a key again seldom writes.
const WatchTTL = 30 * 60 * 1000

// Token identifies the watch row of a key. All watchers of the key share the row, and
// any write to the key deletes it. The zero Token means no row.
type Token struct {
	Attempt Owner
	Serial  uint64
}

// Owner identifies one attempt in the cluster.
type Owner struct{ Origin, Num uint64 }

// Watch is the state of a key at WATCH. It needs no release.
type Watch struct {
	Key    kv.Key
	Token  Token
	Exists bool
}
