package txn

import (
	"bytes"
	"reflect"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/logtime"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

var someOps = []Op{
	{Key: kv.Key{DB: 3, Name: "a"}, Level: Content, Exists: true, Digest: Digest{1}, Until: 5, Watched: true, Token: Token{Owner{1, 2}, 3}},
	{Key: kv.Key{Name: "b"}, Write: &kv.Write{Key: []byte("b"), Value: kv.Value{Data: []byte("v")}}, Watch: Token{Serial: 4}},
}

// fuzzCodec checks that seed survives its codec, and that whatever decodes does too.
func fuzzCodec[T any](f *testing.F, seed T, encode func(*T, []byte) []byte, read func(*wire.Reader) T) {
	if got := read(wire.NewReader(encode(&seed, nil))); !reflect.DeepEqual(got, seed) {
		f.Fatalf("%+v became %+v", seed, got)
	}
	f.Add(encode(&seed, nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := wire.NewReader(data)
		first := read(r)
		if r.Close() != nil {
			return
		}
		r = wire.NewReader(encode(&first, nil))
		if second := read(r); r.Close() != nil || !bytes.Equal(encode(&first, nil), encode(&second, nil)) {
			t.Fatalf("%+v became %+v: %v", first, second, r.Err())
		}
	})
}

func FuzzStep(f *testing.F) {
	fuzzCodec(f, Step{Commit, ID{shard.Lane{Origin: 1, Num: 2}, 3}, 4, nil, 5, Owner{6, 7}, true, 8, []shard.ID{9}, someOps, 0, Unlinked, []Receipt{{ID{shard.Lane{Origin: 1, Num: 3}, 4}, 5, 6, []byte("reply")}}, nil, false, kv.DBSet{}}, (*Step).Append, ReadStep)
}

func FuzzWideStep(f *testing.F) {
	fuzzCodec(f, Step{Kind: Prepare, Shard: 2, Covered: []shard.ID{2, 300}, Ops: someOps}, (*Step).Append, ReadStep)
}

func FuzzPart(f *testing.F) {
	fuzzCodec(f, Step{Kind: Prepare, Ops: someOps, Part: 2, Link: Complete}, (*Step).Append, ReadStep)
}

func FuzzPatternHold(f *testing.F) {
	fuzzCodec(f, Step{Kind: Prepare, Shard: 2, Covered: []shard.ID{2, 300}, Ops: someOps, Part: 2, Link: PatternHold}, (*Step).Append, ReadStep)
}

func FuzzQuery(f *testing.F) {
	r := kv.Range{From: []byte("a"), To: []byte("b"), Reverse: true, Hint: 3}
	fuzzCodec(f, Query{Scan, someOps, true, Owner{1, 2}, false, true, 500, false, true, true, true, 77, r, Position{4, 5}, nil, false, false, 0, false, nil}, (*Query).Append, ReadQuery)
}

func FuzzAnswer(f *testing.F) {
	rows := []kv.Element{{Sub: []byte("s"), Value: []byte("v")}}
	states := []State{{true, kv.Value{Data: []byte("v")}, false, rows, Token{Serial: 1}, 2}}
	fuzzCodec(f, Answer{1, 2, 3, Busy, 4, 5, 0, logtime.Offset{Num: 1, Millis: 9}, false, Position{6, 7}, states, rows, true, 0}, (*Answer).Append, ReadAnswer)
}
