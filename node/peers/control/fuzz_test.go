package control

import (
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/wiretest"
)

func FuzzChange(f *testing.F) {
	wiretest.Fuzz(f, readChange, func(c Change) []byte { return c.append(nil) },
		Change{Verb: Join, Request: placement.RequestID{1}, Expect: 2, GIDs: []shard.GID{3}}, Change{Verb: Move, Shard: 99999, To: 4, DryRun: true})
}

func FuzzChanged(f *testing.F) {
	wiretest.Fuzz(f, readChanged, func(c Changed) []byte { return c.append(nil) }, Changed{Num: 1, Moves: []placement.Transfer{{Shard: 1, From: 2, To: 3}}})
}
