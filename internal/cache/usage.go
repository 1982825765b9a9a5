// Package cache has the rules by which a group's leader keeps a cache within its size: which keys
// it evicts, and when writers wait. It is pure, and must not know how keys are stored.
//
// Nothing here is replicated. The leader only proposes keys, and group/machine checks each again.
package cache

// slackDivisor gives the part of an allowance that eviction may leave free. It is part of the log's format.
const slackDivisor = 32

// headroomDivisor gives the part of an allowance by which writers may exceed it.
const headroomDivisor = 8

// Usage is the state of one cache in the shards that a group serves.
type Usage struct {
	DB        uint8
	Volatile  bool
	Allowance int64 // these shards' share of the size, or what a Grant makes of it
	Bytes     int64
	Keys      int64
	Evicted   int64 // keys, since the database became a cache
	Exact     bool  // every shard has measured all its keys
}

// Find returns the usage of a database, which is zero unless it is one of the caches.
func Find(caches []Usage, db uint8) Usage {
	for _, u := range caches {
		if u.DB == db {
			return u
		}
	}
	return Usage{}
}

// Over says whether keys must be evicted.
func (u Usage) Over() bool { return u.Exact && u.Bytes > u.Allowance }

// Surplus returns the bytes that may be evicted. It reaches a little below the allowance, so that
// one log entry makes room for many writes.
func (u Usage) Surplus() int64 {
	if !u.Exact {
		return 0
	}
	return max(0, u.Bytes-u.Allowance+u.Allowance/slackDivisor)
}

// MayEvict says whether a key of so many bytes may go. Within the allowance it must fit the surplus.
func (u Usage) MayEvict(bytes int64) bool { return u.Over() || u.Exact && bytes <= u.Surplus() }

// Headroom returns the bytes by which writers may get ahead of eviction.
func (u Usage) Headroom() int64 { return u.Allowance / headroomDivisor }

// Report is what a leader tells of its group.
type Report struct {
	Num     uint64 // the lowest settings.Caches.Num of its shards
	Shards  []int  // that it serves
	Caches  []Usage
	Stuck   []uint8 // the databases in which it finds too little to evict
	Evicted int64   // keys, from former caches too

	Claims      map[uint8]Claim   `json:",omitempty"` // by database; since cluster version 7
	KeysByShard map[uint8][]int64 `json:"-"`          // likewise by database
}

// Use names a key that a command has used, by its kv.Hash48.
type Use struct {
	DB   uint8
	Hash uint64
}
