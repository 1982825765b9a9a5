package peers

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
	"shardkv/migrate"
	"shardkv/migrate/driver"
	"shardkv/node/peers/internal/rpc"
)

func FuzzReport(f *testing.F) {
	full := Replica{
		GID: 1<<32 - 1, Epoch: 2, Server: server("a"), Running: true, Fault: "slow", Leader: server("b"), Term: 3, Leading: true, Ready: true,
		Commit: 4, Applied: 5, Servers: []consensus.Server{{ID: "a", Voter: true}, {ID: "b", StandsStill: 7 * time.Second}}, Config: 7, Keys: 8, Bytes: 9,
		States: [migrate.Statuses]int{1, 2, 3, 4, 5, 6},
	}
	decoder(f, ReadReport, func(p Report) []byte { return p.Append(nil) },
		Report{Node: "a", Name: "host-a", Wall: -1, Config: 3, Replicas: []Replica{full, {GID: 2, Server: "x", Fault: "gone"}}, Problems: []string{"x"}}, Report{})
}

func FuzzHint(f *testing.F) {
	decoder(f, ReadHint, func(h Hint) []byte { return h.Append(nil) }, Hint{Config: 3, Registry: 4, Leading: []Leading{{1, 2, 3}}})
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
	decoder(f, func(r *wire.Reader) dropped { return dropped{shard.ReadGID(r), migrate.ReadLost(r)} },
		func(x dropped) []byte { return x.lost.Append(binary.AppendUvarint(nil, uint64(x.gid))) },
		dropped{1, migrate.Lost{Num: 2, Epoch: 3, Shards: []shard.ID{4, 5}}})
}

func FuzzChange(f *testing.F) {
	decoder(f, readChange, func(c Change) []byte { return c.append(nil) },
		Change{Verb: Join, Request: placement.RequestID{1}, Expect: 2, GIDs: []shard.GID{3}}, Change{Verb: Move, Shard: 99999, To: 4, DryRun: true})
}

func FuzzChanged(f *testing.F) {
	decoder(f, readChanged, func(c Changed) []byte { return c.append(nil) }, Changed{Num: 1, Moves: []placement.Transfer{{Shard: 1, From: 2, To: 3}}})
}

func FuzzRegistry(f *testing.F) {
	decoder(f, readRegistry, func(g Registry) []byte { return g.append(nil) },
		Registry{At: 1, Groups: map[shard.GID]placement.Group{1: {Epoch: 1, Servers: []string{"a"}}}, Names: map[string]string{"a": "b"}})
}

func FuzzShardReport(f *testing.F) {
	pull := &driver.Progress{From: 1, Num: 2, Bytes: 3, Again: 4, Started: time.UnixMilli(5), WaitsFor: "group 1"}
	decoder(f, readShards, func(s ShardReport) []byte { return s.append(nil) },
		ShardReport{Config: 3, Leading: true, Shards: []Shard{{Shard: 1, Status: migrate.Pulling, Num: 2, Peer: 3, Keys: 4, Bytes: 5, Pull: pull}, {}}})
}

// FuzzAnswer feeds what a peer may answer; none of it may panic.
func FuzzAnswer(f *testing.F) {
	for c := range rpc.CodeFailed + 2 {
		f.Add(append(rpc.NewRequest(2), byte(c), 1))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := unwrap(b, nil); err == nil && r == nil {
			t.Error("neither an answer nor an error")
		}
	})
}

// decoder fuzzes a decoder: whatever it takes is written and read again alike.
func decoder[T any](f *testing.F, read func(*wire.Reader) T, write func(T) []byte, seeds ...T) {
	for _, s := range seeds {
		b := write(s)
		r := wire.NewReader(b)
		if again := write(read(r)); r.Close() != nil || !bytes.Equal(again, b) {
			f.Errorf("%+v is not read as written: %v", s, r.Err())
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r := wire.NewReader(b)
		v := read(r)
		if r.Close() != nil {
			return
		}
		once := write(v)
		r = wire.NewReader(once)
		again := write(read(r))
		if err := r.Close(); err != nil || !bytes.Equal(once, again) {
			t.Errorf("%+v: %v", v, err)
		}
	})
}
