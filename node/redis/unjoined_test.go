package redis

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// If this fails, a node that has just been wiped tells a client that there are no hashes.
func TestScanBeforeJoining(t *testing.T) {
	f := newFake()
	f.fail = kv.NewError(kv.Unavailable, "CLUSTERDOWN no group owns shard 0")
	k := dial(t, serve(t, f, func(c *Config) {
		c.Joined = func() bool { return false }
		c.ClusterVersion = func() version.Cluster { return version.V1 }
	}))
	k.pipe("SCAN 0 TYPE hash;SCAN 0 TYPE string;SCAN 0")
	k.replies("-CLUSTERDOWN", "-CLUSTERDOWN", "-CLUSTERDOWN")
}
