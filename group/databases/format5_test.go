package databases

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

func TestVersion5IsUnchanged(t *testing.T) {
	table := &Table{
		Generations: Generations("").With(Prefix{DB: 1, Generation: 2}).With(Prefix{DB: 70, Generation: 3}),
		Counted:     Position(70, 4),
		CountUntil:  5,
		Flushed:     []Flushed{{Prefix: Prefix{DB: 70, Generation: 6}, From: 7}},
		Sweep:       []byte("sweep"),
		HadHints:    true,
		Waiting:     kv.DBSetOf(3, 132),
		WaitUntil:   40,
		High:        kv.DBSetOf(70, 197),
		Flushes:     Flushes{Count: 19, all: 15, single: []lastFlush{{db: 17, number: 18}}},
		LiveHints:   20,
		StaleHints:  21,
	}
	table.AddKeys(1, 22)
	table.AddKeys(70, 23)
	table.AddKeys(197, 24)
	read := func(r *wire.Reader) *Table {
		decoded, err := Decode(r.Rest())
		if err != nil {
			t.Error(err)
		}
		return decoded
	}
	formattest.Codec(t, table, (*Table).Append, read,
		"\x02\x13\x0f\x01\x11\x12\x14\x15\x00\x00\x10\x00\x00@\x00 \x03.\x000\xfc\xff\xff\xff\xff\xff\xff\\ \x00\x05"+
			"\x02,\x01\xdfF\a\x05sweep\x01\bP")
}
