package router

import (
	"time"
)

// The limits of this package.
const (
	// DefaultLanes is the number of lanes of a process. A lane is a row in the
	// dedup table of each shard that it writes to, so there are few; each is one
	// stream per shard, so there are several.
	DefaultLanes = 16
	// DefaultTimeout is how long a command is tried.
	DefaultTimeout = 5 * time.Second
	// DefaultMaxPending bounds the bytes of all writes that wait for their outcome.
	DefaultMaxPending = 64 << 20
	// MaxMerged bounds the values of an MGET over several shards, in bytes.
	MaxMerged = 64 << 20

	mgetSlice = 128 // keys of such an MGET that are read together: twice MaxMerged at most
)
