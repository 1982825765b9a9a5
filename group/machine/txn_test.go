package machine_test

import (
	"math"
	"slices"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// The intent takes several rows. It must survive a restart, and verify must notice the
// loss of a row of any kind that transactions add.
func TestTransactionRows(t *testing.T) {
	g := oneShard(1)
	g.step(machine.EncodeUpgrade(1000, version.V2))
	g.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
	large := kv.Write{Key: []byte("a"), Value: kv.Value{Data: make([]byte, kv.MaxValue)}}
	for _, s := range []txn.Step{
		{Kind: txn.Prepare, ID: txn.ID{Seq: 1}, Ops: []txn.Op{{Write: &large}}},
		{Kind: txn.Commit, ID: txn.ID{Seq: 2}, Participants: []shard.ID{0}, Ops: []txn.Op{{Watch: txn.Token{Serial: 1}}}},
	} {
		g.step(machine.EncodeBatches(1000, [][]byte{machine.StepBatch(&s, false).Append(nil)}))
	}
	view, err := machine.LoadView(g.config, g.rows)
	if err != nil {
		t.Fatal(err)
	}
	intents := view.Transactions().Intents()
	if len(intents) != 1 || intents[0].Ops[0].Write.Size() != large.Size() || len(view.Transactions().Decisions()) != 1 {
		t.Errorf("loaded %d intents of %d records", len(intents), len(view.Transactions().All()))
	}
	hash := func(rows machine.Reader) []machine.Sum {
		h := machine.NewHasher(view, 0, 0, machine.Part{})
		h.Step(rows, math.MaxInt)
		return h.Sums()
	}
	for _, kind := range []byte("tw") {
		without := g.rows.Clone()
		if without.DeletePrefix([]byte{kind}); slices.Equal(hash(without), hash(g.rows)) {
			t.Errorf("rows %q are not hashed", kind)
		}
	}
	g.step(machine.EncodeTick(1000 + 2*txn.WatchTTL))
	g.rows.Scan([]byte("w"), nil, func(row, _ []byte) bool {
		t.Errorf("watch %q has not expired", row)
		return true
	})
}

// If this fails, one Load of many large values holds up the queries behind it, or a node
// of an earlier release gets fewer states than it has asked for.
func TestLoadEndsEarlyAmongLargeValues(t *testing.T) {
	const keys = 10
	for _, c := range []struct {
		version version.Cluster
		size    int
		full    bool
		states  int
	}{
		{version.V3, 1_000_000, false, keys},
		{version.V3, 1_000_000, true, keys},
		{version.V4, 1_000_000, false, 3},
		{version.V4, 1_000_000, true, 5},
		{version.V4, 100_000, false, keys},
	} {
		g := oneShard(1)
		g.step(machine.EncodeUpgrade(1000, c.version))
		g.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
		q := txn.Query{Kind: txn.Load, Full: c.full}
		for i := range keys {
			write := kv.Write{Key: []byte{'a' + byte(i)}, Value: kv.Value{Data: make([]byte, c.size)}}
			key := kv.Key{Name: string(write.Key)}
			s := txn.Step{Kind: txn.Commit, ID: txn.ID{Seq: uint64(i + 1)}, Ops: []txn.Op{{Key: key, Write: &write}}}
			g.step(machine.EncodeBatches(1000, [][]byte{machine.StepBatch(&s, false).Append(nil)}))
			q.Ops = append(q.Ops, txn.Op{Key: key})
		}
		view, err := machine.LoadView(g.config, g.rows)
		if err != nil {
			t.Fatal(err)
		}
		states := view.Query(g.rows, &q, 0).States
		if len(states) != c.states || !states[0].Exists {
			t.Errorf("%+v: got %d states", c, len(states))
		}
	}
}
