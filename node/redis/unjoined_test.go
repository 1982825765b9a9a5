package redis

import (
	"testing"

	"shardkv/internal/kv"
)

// If this fails, a node that has just been wiped tells a client that there are no hashes.
func TestScanBeforeJoining(t *testing.T) {
	f := newFake()
	f.fail = kv.NewError(kv.Unavailable, "CLUSTERDOWN no group owns shard 0")
	k := dial(t, serve(t, f, func(c *Config) {
		c.Joined = func() bool { return false }
	}))
	k.pipe("SCAN 0 TYPE hash;SCAN 0 TYPE string;SCAN 0")
	k.replies("-CLUSTERDOWN", "-CLUSTERDOWN", "-CLUSTERDOWN")
}
