package txn

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/formattest"
)

func TestVersion7QueriesAreUnchanged(t *testing.T) {
	appendQuery := func(q Query, b []byte) []byte { return q.Append(b) }
	query := Query{
		Kind: Load, NoTouch: true, Ops: []Op{{Key: kv.Key{DB: 2, Name: "key"}}},
		Range: kv.Range{From: []byte("from"), To: []byte("to")},
	}
	formattest.Codec(t, query, appendQuery, ReadQuery,
		"\x10\x01\x00\x02\x03key\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x04from\x02to")
}
