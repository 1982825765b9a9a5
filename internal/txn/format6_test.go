package txn

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/formattest"
)

func TestVersion6StepsAreUnchanged(t *testing.T) {
	appendStep := func(s Step, b []byte) []byte { return s.Append(b) }
	step := Step{Kind: Apply, ID: ID{Lane: shard.Lane{Origin: 2, Num: 3}, Seq: 4}, Shard: 5, Covered: []shard.ID{5, 200}}
	formattest.Codec(t, step, appendStep, ReadStep,
		"\n\x02\x05\xc8\x01\x03\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x04\x05")

	step.Kind = Prepare
	step.Stamp = 6
	step.Owner = Owner{Origin: 7, Num: 8}
	step.Home = 9
	step.Ops = []Op{{Key: kv.Key{DB: 10, Name: "key"}}}
	formattest.Codec(t, step, appendStep, ReadStep,
		"\n\x02\x05\xc8\x01\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00\x00\x00"+
			"\x00\x00\x04\x05\f\x00\a\b\t\x00\x01\x00\n\x03key\x00\x00\x00\x00\x00\x00\x00\x00\x00")
}

func TestVersion6QueriesAreUnchanged(t *testing.T) {
	appendQuery := func(q Query, b []byte) []byte { return q.Append(b) }
	query := Query{
		Kind: LogTime, Queue: true, Ops: []Op{{Key: kv.Key{DB: 2, Name: "key"}}},
		Range: kv.Range{From: []byte("from"), To: []byte("to")},
	}
	formattest.Codec(t, query, appendQuery, ReadQuery,
		"\x05\x01\x00\x02\x03key\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x04from\x02to")

	query.Kind = Load
	query.NoRows = true
	query.Priority = 3
	formattest.Codec(t, query, appendQuery, ReadQuery,
		"`\x06\x01\x00\x02\x03key\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x04from\x02to")
}
