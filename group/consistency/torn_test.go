package consistency

import (
	"slices"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// A set whose first slice is applied is torn only once the others are lost, and until it expires.
func TestTornKeys(t *testing.T) {
	m, rows := machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(1)}), new(sim.Rows)
	m.Step(rows, machine.EncodeUpgrade(1000, version.V3))
	m.Step(rows, machine.EncodeConfigs(1000, shard.Config{Num: 1, Owners: []shard.GID{1}, Groups: map[shard.GID]shard.Group{1: {Epoch: 1}}}))
	step := func(s txn.Step) {
		s.ID.Seq = 1
		m.Step(rows, machine.EncodeBatches(1000, [][]byte{machine.StepBatch(&s, false).Append(nil)}))
	}
	expect := func(want ...kv.Key) {
		t.Helper()
		var got []kv.Key
		err := TornKeys(t.Context(), m.Publish(), rows, 0, func(key kv.Key, _ kv.Type) { got = append(got, key) })
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("found %v (%v), want %v", got, err, want)
		}
	}
	ops := []txn.Op{{Write: &kv.Write{DB: 3, Key: []byte("k"), Value: kv.Value{Type: kv.Set, Len: 5, ExpireAt: 2000}}}}
	step(txn.Step{Kind: txn.Prepare, Part: 1, Ops: ops})
	step(txn.Step{Kind: txn.Prepare, Part: 2, Ops: ops})
	step(txn.Step{Kind: txn.Apply})
	expect()
	step(txn.Step{Kind: txn.Rollback})
	expect(kv.Key{DB: 3, Name: "k"})
	m.Step(rows, machine.EncodeBatches(2000, nil))
	expect()
}
