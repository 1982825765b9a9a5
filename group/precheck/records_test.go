package precheck

import (
	"bytes"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

func TestRecordsAreTrimmedOnAShortDisk(t *testing.T) {
	large := bytes.Repeat([]byte("v"), 60_000)
	for _, v := range []version.Cluster{version.V8, version.Latest} {
		var rows sim.Rows
		m := machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(1)})
		m.Step(&rows, machine.EncodeUpgrade(1, v))
		m.Step(&rows, machine.EncodeConfigs(1, shard.Config{Num: 1, Owners: []shard.GID{1}, Groups: map[shard.GID]shard.Group{1: {Epoch: 1}}}))
		set := machine.Batch{Seq: 1, Commands: []kv.Command{{Op: kv.OpSet, Args: [][]byte{[]byte("job"), large}}}}
		m.Step(&rows, machine.EncodeBatches(1, [][]byte{set.Append(nil)}))

		record := func(id string) txn.Op {
			once := &kv.Once{Key: []byte(id), Window: 1000}
			return txn.Op{Key: once.RecordKey(), Write: new(kv.Env{}.Record(once, kv.BulkReply(large), 0))}
		}
		pop := txn.Op{Key: kv.Key{Name: "job"}, Write: &kv.Write{Key: []byte("job"), Delete: true}}
		read, popped, second := record("read"), record("pop"), record("second")
		logged := &kv.Once{}
		TrimRecords(m.Publish(), &rows, []machine.Batch{
			{Step: &txn.Step{Kind: txn.Commit, Ops: []txn.Op{read}}},
			{Step: &txn.Step{Kind: txn.Commit, Ops: []txn.Op{popped, pop, second}}},
			{Commands: []kv.Command{{Op: kv.OpGetEx, Once: logged}}},
		})
		for op, want := range map[*txn.Op]string{&read: "ONCELONG", &popped: string(large), &second: "ONCELONG"} {
			if got, _ := new(kv.Once).Replay(kv.BulkReply(op.Write.Value.Data)); !bytes.HasPrefix(got.Data, []byte(want)) {
				t.Errorf("version %d: the record %s has %.20q, want %.20q", v, op.Key.Name, got.Data, want)
			}
		}
		if logged.Brief != (v >= version.BriefRecords) {
			t.Errorf("version %d: a logged command has %+v", v, logged)
		}
	}
}
