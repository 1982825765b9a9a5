package txn

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/formattest"
)

func TestVersion5StepsAreUnchanged(t *testing.T) {
	appendReceipt := func(r Receipt, b []byte) []byte { return r.Append(b) }
	receipt := Receipt{ID: ID{Lane: shard.Lane{Origin: 2, Num: 3}, Seq: 4}, Shard: 5, Stamp: 60, Reply: []byte("reply")}
	formattest.Codec(t, receipt, appendReceipt, ReadReceipt,
		"\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x04\x05x\x05reply")

	appendStep := func(s Step, b []byte) []byte { return s.Append(b) }
	step := Step{Kind: Recall, ID: ID{Lane: shard.Lane{Origin: 14, Num: 15}, Seq: 16}, Shard: 17, Stamp: 18}
	formattest.Codec(t, step, appendStep, ReadStep,
		"\b\x00\x00\x00\x00\x00\x00\x00\x0e\x00\x00\x00\x0f\x00\x00\x00\x00\x00\x00\x00\x10\x11$")

	step.Owner = Owner{Origin: 19, Num: 20}
	step.Home = 21
	step.Participants = []shard.ID{22, 23}
	step.Ops = []Op{{Key: kv.Key{DB: kv.DBOf(200), Name: "key"}, Until: 24}}

	hold := step
	hold.Kind = Prepare
	hold.Link = Hold
	hold.Part = 26
	formattest.Codec(t, hold, appendStep, ReadStep,
		"\a\x03\x19\x00\x00\x00\x00\x00\x00\x00\x0e\x00\x00\x00\x0f\x00\x00\x00\x00\x00\x00\x00\x10\x11$\x00\x13\x14"+
			"\x15\x02\x16\x17\x01\x00\xc9\x03key\x00\x00\x02\x18\x00\x00\x00\x00\x00\x00")

	commit := step
	commit.Kind = Commit
	commit.Grows = true
	commit.Receipts = []Receipt{receipt}
	formattest.Codec(t, commit, appendStep, ReadStep,
		"\t\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x04\x05x\x05reply\x00\x00"+
			"\x00\x00\x00\x00\x00\x0e\x00\x00\x00\x0f\x00\x00\x00\x00\x00\x00\x00\x10\x11$\x01\x13\x14\x15\x02\x16\x17\x01"+
			"\x00\xc9\x03key\x00\x00\x02\x18\x00\x00\x00\x00\x00\x00")
}

func TestVersion5QueriesAreUnchanged(t *testing.T) {
	query := Query{
		Kind: Renew, Priority: 30, Ops: []Op{{Key: kv.Key{DB: 2, Name: "key"}}}, Owner: Owner{Origin: 3, Num: 4}, Lease: 5, Exclusive: true,
		Range: kv.Range{From: []byte("from"), To: []byte("to"), Hint: 6}, Since: Position{Replica: 7, Writes: 8},
	}
	formattest.Codec(t, query, func(q Query, b []byte) []byte { return q.Append(b) }, ReadQuery,
		"D<\x01\x00\x02\x03key\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x03\x04\x05\a\b\x06\x04from\x02to")
}
