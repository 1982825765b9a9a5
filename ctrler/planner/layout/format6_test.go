package layout

import (
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/formattest"
)

func TestVersion6IsUnchanged(t *testing.T) {
	l := Layout{
		Num:      2,
		Groups:   map[shard.GID][]string{3: {"host"}},
		Hosts:    map[string]Host{"host": {ID: "id", Zone: "zone", Weight: 0.5, MaxReplicas: 4, Auto: true, Roles: []shard.GID{5}}},
		Draining: []string{"draining"},
		Lost:     []string{"lost"},
		Leaving:  []shard.GID{6},
		Retired:  []shard.GID{7},
		Together: [][]shard.ID{{8, 9, 200}, {10, 11}},
		Paused:   true,
	}
	formattest.Codec(t, l, Layout.Append, Read,
		"\x02\x02\x03\b\t\xc8\x01\x02\n\v\x02\x01\x03\x01\x04host\x01\x04host\x02id\x04zone\x80\x80\x80"+
			"\x80\x80\x80\x80\xf0?\x04\x01\x00\x01\x05\x01\bdraining\x01\x04lost\x01\x06\x01\a\x01\x00\x00")
}
