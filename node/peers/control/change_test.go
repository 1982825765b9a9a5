package control

import (
	"errors"
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
)

func TestEndedGroupsTakeNoShards(t *testing.T) {
	l := layout.Layout{Leaving: []shard.GID{2}, Retired: []shard.GID{3}}
	for _, c := range []struct {
		change  Change
		refused bool
	}{
		{Change{Verb: Move, To: 1}, false},
		{Change{Verb: Move, To: 2}, true},
		{Change{Verb: Move, To: 3}, true},
		{Change{Verb: Join, GIDs: []shard.GID{1, 2}}, true},
		{Change{Verb: Leave, GIDs: []shard.GID{2}}, false},
	} {
		if _, refused := errors.AsType[*placement.Refusal](c.change.checkRetired(l)); refused != c.refused {
			t.Errorf("%+v: refused is %v", c.change, refused)
		}
	}
}
