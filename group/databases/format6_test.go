package databases

import (
	"testing"

	"shardkv/internal/settings"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

func TestVersion6IsUnchanged(t *testing.T) {
	table := &Table{Sweep: []byte("sweep"), LiveHints: 13}
	table.AddKeys(3, 14)
	table.Caches = Caches{
		Caches:   settings.Caches{Num: 2, List: []settings.Cache{{DB: 3, Size: 4, Volatile: true}, {DB: 70, Size: 5}}},
		Contents: []Contents{{Measured: 6, Keys: 7, Bytes: 8, Evicted: 9}, {Measured: AllMeasured, Keys: 10, Bytes: 11}},
		Evicted:  12,
	}
	read := func(r *wire.Reader) *Table {
		decoded, err := Decode(r.Rest())
		if err != nil {
			t.Error(err)
		}
		return decoded
	}
	formattest.Codec(t, table, (*Table).Append, read,
		"\x03\x02\x02\x03\x04\x01F\x05\x00\f\xfa\xff\xff\xff\xff\xff?\a\b\t\x00\n\v\x00\x02\x00\x00\x00\r\x00\x00"+
			"\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80\x80\x80\x80\x80\x80\x80\b\x00\b\x1c\x00\x05sweep\x00\x00\x00")
}
