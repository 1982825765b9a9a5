package layout

import (
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/formattest"
)

func TestVersion9IsUnchanged(t *testing.T) {
	l := Layout{
		Num:    2,
		Groups: map[shard.GID][]string{},
		Hosts:  map[string]Host{"a": {ID: "1", Machine: "machine"}, "b": {ID: "2"}},
	}
	const rest = "\x02\x00\x02\x01a\x011\x00\x00\x00\x00\x00\x00\amachine\x01b\x012\x00\x00\x00\x00\x00\x00\x00" +
		"\x00\x00\x00\x00\x00\x00\x00"
	formattest.Codec(t, l, Layout.Append, Read, "\x03\x00"+rest)
	l.Together = [][]shard.ID{{8, 9}}
	formattest.Codec(t, l, Layout.Append, Read, "\x03\x01\x02\b\t"+rest)
}
