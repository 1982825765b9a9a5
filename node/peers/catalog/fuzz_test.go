package catalog

import (
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/wiretest"
)

func FuzzRegistry(f *testing.F) {
	wiretest.Fuzz(f, readRegistry, func(g Registry) []byte { return g.append(nil) },
		Registry{At: 1, Groups: map[shard.GID]placement.Group{1: {Epoch: 1, Servers: []string{"a"}}}, Names: map[string]string{"a": "b"}})
}
