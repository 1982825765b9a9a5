package backup

import (
	"encoding/json"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

func TestFormat4IsUnchanged(t *testing.T) {
	record := Record{DB: kv.DBOf(200), Key: []byte("key"), Type: kv.Hash, ExpireAt: 30, Offset: 6}
	record.Add([][]byte{[]byte("field"), []byte("value")})
	formattest.Codec(t, record, func(r Record, b []byte) []byte { return r.Append(b) }, readRecord, "\xc9\x01\x03key\x04hash\x1e\x06\x01\r\x02\x05field\x05value")

	write := func(v Replaced, b []byte) []byte {
		text, _ := json.Marshal(v)
		return append(b, text...)
	}
	read := func(r *wire.Reader) (v Replaced) {
		if err := json.Unmarshal(r.Rest(), &v); err != nil {
			t.Error(err)
		}
		return v
	}
	replaced := Replaced{1: AllDatabases, 2: Databases(kv.DBSetOf(3, kv.DBOf(70)))}
	formattest.Codec(t, replaced, write, read, "{\"1\":131071,\"2\":2361183241434822606856}")
}
