package kv_test

import (
	"bytes"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
	"shardkv/internal/version"
)

// pagedKeys runs commands as a transaction does, and counts the bytes that they read and write.
type pagedKeys struct {
	*kv.Overlay
	t       *testing.T
	env     kv.Env
	touched int
}

func newPagedKeys(t *testing.T) *pagedKeys {
	return &pagedKeys{Overlay: kv.NewOverlay(nil), t: t, env: kv.Env{Version: version.V3, InTx: true}}
}

func (k *pagedKeys) Elements(db uint8, key []byte, v kv.Value, r kv.Range, fn func(sub, value []byte) bool) {
	k.Overlay.Elements(db, key, v, r, func(sub, value []byte) bool {
		k.touched += len(value)
		return fn(sub, value)
	})
}

func (k *pagedKeys) Element(db uint8, key []byte, v kv.Value, sub []byte) ([]byte, bool) {
	value, ok := k.Overlay.Element(db, key, v, sub)
	k.touched += len(value)
	return value, ok
}

func (k *pagedKeys) do(words ...any) kv.Reply {
	k.t.Helper()
	args := make([][]byte, len(words))
	for i, word := range words {
		if args[i], _ = word.([]byte); args[i] == nil {
			args[i] = fmt.Append(nil, word)
		}
	}
	cmd, err := kv.Parse(args)
	if err != nil {
		return kv.ErrorReply(err.Error())
	}
	return k.exec(cmd)
}

func (k *pagedKeys) exec(cmd kv.Command) kv.Reply {
	reply, writes := k.env.Exec(k, cmd)
	for _, w := range writes {
		if k.touched += w.Size(); len(w.Value.Data) > kv.MaxValue {
			k.t.Fatalf("%s writes a row of %d bytes", cmd.Name(), len(w.Value.Data))
		}
	}
	k.Apply(writes)
	return reply
}

func (k *pagedKeys) want(want any, words ...any) {
	k.t.Helper()
	got := k.do(words...)
	if data, ok := want.([]byte); ok && (got.Kind != kv.Bulk || !bytes.Equal(got.Data, data)) {
		k.t.Fatalf("%.20v: %d bytes %.60q, want %d", words, len(got.Data), got.Data, len(data))
	} else if n, ok := want.(int); ok && (got.Kind != kv.Int || got.Int != int64(n)) {
		k.t.Fatalf("%.20v: %d %.60q, want %d", words, got.Int, got.Data, n)
	} else if text, ok := want.(string); ok && string(got.Data) != text {
		k.t.Fatalf("%.20v: %.80q, want %q", words, got.Data, text)
	}
}

// If this fails, a long string differs from a slice that got the same changes.
func TestPagedStringsMatchASlice(t *testing.T) {
	for seed := range uint64(6) {
		k, rng, source := newPagedKeys(t), rand.New(rand.NewPCG(seed, 0)), rand.NewChaCha8([32]byte{byte(seed)})
		random := func(n int) []byte { data := make([]byte, n); _, _ = source.Read(data); return data }
		model := random(kv.MaxValue - 20_000 + 20_000*int(seed%3))
		if seed >= 4 {
			k.env.Version = version.V4
			model = model[:15_000*(seed-3)]
		}
		grow := func(size int) { model = append(model, make([]byte, max(size-len(model), 0))...) }
		k.want("OK", "SET", "k", slices.Clone(model), "PXAT", 9000)
		for step := range 100 {
			if seed >= 2 && step == 50 {
				k.env.Version = version.V4
			}
			at, data := rng.IntN(len(model)+50_000), random(1+rng.IntN(3*kv.PageBytes))
			if rng.IntN(2) == 0 {
				at = max(at/kv.PageBytes*kv.PageBytes-rng.IntN(2), 0)
			}
			switch part := model[min(at, len(model)):min(at+20*len(data), len(model))]; rng.IntN(6) {
			case 0:
				model = append(model, data...)
				k.want(len(model), "APPEND", "k", data)
			case 1:
				grow(at + len(data))
				copy(model[at:], data)
				k.want(len(model), "SETRANGE", "k", at, data)
			case 2:
				grow(at + 1)
				k.want(int(model[at]&1), "GETBIT", "k", 8*at+7)
				k.want(int(model[at]&1), "SETBIT", "k", 8*at+7, 1)
				model[at] |= 1
			case 3:
				grow(at + 2)
				if old := k.do("BITFIELD", "k", "SET", "u16", 8*at, 0x1234).Items[0].Int; old != int64(model[at])<<8|int64(model[at+1]) {
					t.Fatalf("the field at %d was %x", at, old)
				}
				model[at], model[at+1] = 0x12, 0x34
			case 4:
				k.want(part, "GETRANGE", "k", at, at+20*len(data)-1)
			case 5:
				ones, first := 0, -1
				for i, b := range slices.Backward(part) {
					if ones += bits.OnesCount8(b); b != 0 {
						first = 8*(at+i) + bits.LeadingZeros8(b)
					}
				}
				k.want(ones, "BITCOUNT", "k", at, at+20*len(data)-1)
				k.want(first, "BITPOS", "k", 1, at, at+20*len(data)-1)
			}
		}
		k.want(9000, "PEXPIRETIME", "k")
		k.want("string", "TYPE", "k")
		k.want("ERR value is not an integer or out of range", "INCR", "k")
		k.want(len(model), "BITOP", "OR", "or", "k", "none")
		k.want("OK", "RENAME", "or", "renamed")
		k.restore("k", "restored")
		k.want(model, "GETEX", "k", "PERSIST")
		for _, key := range []string{"k", "renamed", "restored"} {
			k.want(len(model), "STRLEN", key)
			k.want(model, "GETSET", key, "short")
		}
	}
}

// restore copies a key as a backup does, in pieces of one item, the last first.
func (k *pagedKeys) restore(from, to string) {
	header, _ := k.Get(0, []byte(from))
	var pieces []kv.Command
	kv.DumpFrom(k, 0, []byte(from), header, nil, func(item [][]byte) bool {
		pieces = append(pieces, kv.LoadCommand(0, []byte(to), header.Type, 0, false, [][][]byte{item}))
		return true
	})
	for _, piece := range slices.Backward(pieces) {
		k.exec(piece)
	}
}

func TestPagedStringsAreTouchedInPart(t *testing.T) {
	k := newPagedKeys(t)
	k.want("OK", "SET", "k", make([]byte, 3<<20))
	for _, words := range [][]any{
		{"APPEND", "k", "x"}, {"SETBIT", "k", 1 << 23, 1}, {"SETRANGE", "k", kv.PageBytes - 1, "xy"}, {"STRLEN", "k"}, {"GETRANGE", "k", 5, 9},
		{"BITFIELD", "k", "INCRBY", "u8", 80, 1}, {"SETBIT", "k", 8*kv.MaxString - 1, 1},
	} {
		k.touched = 0
		if reply := k.do(words...); reply.Kind == kv.Error || k.touched > 5*kv.PageBytes {
			t.Errorf("%v touched %d bytes: %s", words, k.touched, reply.Data)
		}
	}
	k.want("ERR string exceeds maximum allowed size (67108864 bytes)", "APPEND", "k", "x")
}

// If this fails, the cost of a small change grows with its string.
func TestSmallChangesTouchSmallPages(t *testing.T) {
	for _, size := range []int{30_000, 875_000, 3 << 20} {
		for _, made := range [][]any{{"SET", "k", make([]byte, size)}, {"SETBIT", "k", 8*size - 1, 1}} {
			for _, change := range []func(n int) []any{
				func(n int) []any { return []any{"SETBIT", "k", size + n, 1} },
				func(n int) []any { return []any{"SETRANGE", "k", size / 2, n} },
				func(n int) []any { return []any{"APPEND", "k", n} },
				func(n int) []any { return []any{"BITFIELD", "k", "SET", "u8", size, n} },
			} {
				k := newPagedKeys(t)
				k.env.Version = version.V4
				k.do(made...)
				k.do(change(1)...)
				k.touched = 0
				if reply := k.do(change(2)...); reply.Kind == kv.Error || k.touched > 13<<10 {
					t.Errorf("%v after a %s of %d bytes touched %d: %s", change(2), made[0], size, k.touched, reply.Data)
				}
			}
		}
	}
}

func TestManyBitFieldsWriteEachPageOnce(t *testing.T) {
	k := newPagedKeys(t)
	k.env = kv.Env{Version: version.V4} // with the limits of a logged command
	k.want(0, "SETBIT", "k", 800_000, 1)
	words := []any{"BITFIELD", "k"}
	for i := range 10_000 {
		words = append(words, "SET", "u1", 79*i, 1)
	}
	k.do(words...)
	k.want(10_001, "BITCOUNT", "k")
}

func TestUpkeepDividesAStringFromVersion4(t *testing.T) {
	value := bytes.Repeat([]byte("abc"), 100_000)
	for v, want := range map[version.Cluster]kv.Type{version.V3: kv.String, version.V4: kv.Paged} {
		k := newPagedKeys(t)
		k.env = kv.Env{Version: v, Budget: new(kv.NewBudget(v))}
		k.want("OK", "SET", "k", value, "PXAT", 9000)
		k.exec(kv.UpkeepCommand(kv.Key{Name: "k"}))
		if header, _ := k.Get(0, []byte("k")); header.Type != want {
			t.Errorf("the string is %s at version %v", header.Type.Name(), v)
		}
		k.want(value, "GET", "k")
		k.want(9000, "PEXPIRETIME", "k")
	}
}

// If this fails, an old entry replays differently, or an older node meets a Paged string.
func TestPagedStringsNeedVersion3(t *testing.T) {
	k := newPagedKeys(t)
	k.env.Version = version.V2
	k.want("OK", "SET", "k", make([]byte, kv.MaxValue))
	for _, words := range [][]any{
		{"APPEND", "k", "x"}, {"SETBIT", "k", 8 * kv.MaxValue, 1}, {"SETRANGE", "k", kv.MaxValue, "x"},
		{"BITFIELD", "k", "SET", "u8", 8 * kv.MaxValue, 1}, {"SET", "k", make([]byte, kv.MaxValue+1)},
	} {
		k.want(kv.TextValueSize, words...)
	}
	for line, far := range map[string]bool{
		"SETBIT k 8000000 1": true, "SETRANGE k 1000000 x": true, "BITFIELD k GET u8 0 INCRBY u8 #1000000 1": true,
		"SETBIT k 7999999 1": false, "SETRANGE k 999999 x": false, "BITFIELD k GET u8 9000000 SET u8 #999999 1": false,
	} {
		if cmd, err := kv.Parse(bytes.Fields([]byte(line))); err != nil || (cmd.Version() == version.V3) != far {
			t.Errorf("%s may be logged at version %v: %v", line, cmd.Version(), err)
		}
	}
	if reply := k.exec(kv.LoadCommand(0, []byte("new"), kv.Paged, 0, true, [][][]byte{{[]byte("0"), []byte("x")}})); string(reply.Data) != kv.TextBadItem {
		t.Errorf("loading pages: %s", reply.Data)
	}
}
