package peers

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/wiretest"
	"shardkv/internal/wire"
	"shardkv/migrate"
	"shardkv/node/peers/rpc"
	"shardkv/node/peers/topology"
)

func FuzzReport(f *testing.F) {
	full := topology.Replica{
		GID: 1<<32 - 1, Epoch: 2, Server: server("a"), Running: true, Fault: "slow", Leader: server("b"), Term: 3, Leading: true, Ready: true,
		Commit: 4, Applied: 5, Servers: []consensus.Server{{ID: "a", Voter: true}, {ID: "b", StandsStill: 7 * time.Second}}, Config: 7, Keys: 8, Bytes: 9,
		States: [migrate.Statuses]int{1, 2, 3, 4, 5, 6},
	}
	wiretest.Fuzz(f, topology.ReadReport, func(p topology.Report) []byte { return p.Append(nil) },
		topology.Report{Node: "a", Name: "host-a", Wall: -1, Config: 3, Replicas: []topology.Replica{full, {GID: 2, Server: "x", Fault: "gone"}}, Problems: []string{"x"}}, topology.Report{})
}

func FuzzHint(f *testing.F) {
	wiretest.Fuzz(f, topology.ReadHint, func(h topology.Hint) []byte { return h.Append(nil) }, topology.Hint{Config: 3, Registry: 4, Leading: []topology.Leading{{GID: 1, Epoch: 2, Term: 3}}})
}

// A leader accepts exactly the batches that its replicas can decode, and logs them as they came.
func FuzzExecute(f *testing.F) {
	b := machine.Batch{Lane: shard.Lane{Origin: 1, Num: 2}, Seq: 3, Shard: 4, Stamp: 5, InDoubt: true, Commands: []kv.Command{get("k")}}
	seed := machine.AppendBatches(nil, []machine.Batch{b, b})
	if got, err := machine.DecodeBatches(seed); err != nil || !bytes.Equal(machine.AppendBatches(nil, got), seed) {
		f.Errorf("%+v is not read as written: %v", b, err)
	}
	for i := range seed {
		f.Add(seed[:i+1])
		f.Add(append(append(seed[:i:i], 0xff), seed[i+1:]...))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		want, wantErr := machine.DecodeBatches(data)
		got, err := machine.SplitBatches(data)
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("split: %v; decoded: %v", err, wantErr)
		}
		for i := 0; err == nil && i < len(want); i++ {
			r := wire.NewReader(got[i].Data)
			same := bytes.Equal(machine.ReadBatch(r).Append(nil), want[i].Append(nil))
			if !same || r.Close() != nil || got[i].Shard != want[i].Shard || got[i].Commands != len(want[i].Commands) {
				t.Errorf("%+v, want %+v", got[i], want[i])
			}
		}
	})
}

type dropped struct {
	gid  shard.GID
	lost migrate.Lost
}

func FuzzDrop(f *testing.F) {
	wiretest.Fuzz(f, func(r *wire.Reader) dropped { return dropped{shard.ReadGID(r), migrate.ReadLost(r)} },
		func(x dropped) []byte { return x.lost.Append(binary.AppendUvarint(nil, uint64(x.gid))) },
		dropped{1, migrate.Lost{Num: 2, Epoch: 3, Shards: []shard.ID{4, 5}}})
}

// FuzzAnswer feeds what a peer may answer; none of it may panic.
func FuzzAnswer(f *testing.F) {
	for c := range rpc.CodeFailed + 2 {
		f.Add(append(rpc.NewRequest(2), byte(c), 1))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := rpc.Unwrap(b, nil); err == nil && r == nil {
			t.Error("neither an answer nor an error")
		}
	})
}
