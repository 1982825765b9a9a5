package rpc

import (
	"bytes"
	"testing"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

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

type wantedReads struct {
	gid   shard.GID
	reads []group.Read
}

func FuzzVitals(f *testing.F) {
	decoder(f, ReadVitals, func(v group.Vitals) []byte { return AppendVitals(nil, v) },
		group.Vitals{Wall: -1, Disk: group.Disk{Free: 1 << 62, Full: true, Hangs: true}}, group.Vitals{})
}

func FuzzPoint(f *testing.F) {
	decoder(f, ReadPoint, func(p group.Point) []byte { return AppendPoint(nil, p) }, group.Point{Epoch: 1, Index: 1 << 40, Clock: -1})
}

func FuzzBatchReplies(f *testing.F) {
	decoder(f, ReadBatchReplies, func(list []machine.BatchReply) []byte { return AppendBatchReplies(nil, list) },
		[]machine.BatchReply{{Replies: []kv.Reply{kv.IntReply(1)}, Clock: 2}, {Code: machine.Fenced}})
}

func FuzzPull(f *testing.F) {
	decoder(f, ReadPullRequest, func(p PullRequest) []byte { return p.Append(nil) },
		PullRequest{1, 2, 3, []migrate.Place{{Shard: 4, Cursor: migrate.Cursor{Num: 5, Phase: migrate.Lanes, After: "x"}}, {}}})
}

func FuzzReads(f *testing.F) {
	decoder(f, func(r *wire.Reader) wantedReads { gid, list := ReadReads(r); return wantedReads{gid, list} },
		func(x wantedReads) []byte { return AppendReads(nil, x.gid, x.reads) }, wantedReads{1, []group.Read{{Shard: 3, Command: kv.Command{Op: kv.OpGet, Args: [][]byte{[]byte("k")}}}}})
}

func FuzzReadReplies(f *testing.F) {
	decoder(f, ReadReadReplies, func(list []group.ReadReply) []byte { return AppendReadReplies(nil, list) },
		[]group.ReadReply{{Reply: kv.BulkReply([]byte("v"))}, {Code: machine.Moving}})
}

func FuzzPage(f *testing.F) {
	decoder(f, ReadPage, func(p group.Page) []byte { return AppendPage(nil, p) },
		group.Page{Keys: [][]byte{[]byte("k")}, Num: 2, Next: 3, Done: true}, group.Page{Code: machine.WrongGroup})
}

func FuzzTerms(f *testing.F) {
	decoder(f, readProbes, func(list []probe) []byte { return appendProbes(nil, list) }, []probe{{1, "a.1"}, {0, ""}})
}

func FuzzHashes(f *testing.F) {
	decoder(f, ReadHashes, func(list []group.ShardHash) []byte { return AppendHashes(nil, list) },
		[]group.ShardHash{{Shard: 1, Status: migrate.Serving, Hash: "ff", Keys: 2, Lanes: 3}})
}

func FuzzHashSpan(f *testing.F) {
	decoder(f, ReadHashRequest, func(w HashRequest) []byte { return w.Append(nil) },
		HashRequest{1, "a.00000001", "pin", 7, group.Span{First: 1, Last: 9, Part: machine.Part{Num: 2, Of: 3}}}, HashRequest{})
}

func FuzzCondemn(f *testing.F) {
	decoder(f, ReadQuarantineRequest, func(a QuarantineRequest) []byte { return a.Append(nil) },
		QuarantineRequest{1, "a.00000001", group.Charge{Term: 3, By: [2]group.Claim{{Pin: "p", Index: 7, Shard: 1, Own: "ff", Others: "00"}, {Pin: "q", Index: 8, Shard: 1, Own: "ee"}}}})
}

func FuzzAssent(f *testing.F) {
	decoder(f, ReadAssent, func(a ctrler.Assent) []byte { return AppendAssent(nil, a) },
		ctrler.Assent{Assent: placement.Assent{GID: 1, Epoch: 2, Config: 3, Members: []string{"a"}}, AutoJoin: true})
}
