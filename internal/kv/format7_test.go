package kv_test

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

func TestVersion7CommandsAreUnchanged(t *testing.T) {
	read := func(r *wire.Reader) kv.Command {
		c, _ := kv.ReadCommand(nil, r)
		return c
	}
	c := kv.Command{Op: kv.OpSet, NoTouch: true, Args: [][]byte{[]byte("key"), []byte("value")}}
	formattest.Codec(t, c, kv.Command.Append, read, "\xfb\x02\x02\x03key\x05value")

	c.Large = true
	c.Origin = 3
	c.DB = 4
	formattest.Codec(t, c, kv.Command.Append, read, "\xfd\xfb\xfa\x00\x00\x00\x00\x00\x00\x00\x03\xff\x04\x02\x02\x03key\x05value")
}

func TestVersion7PackedRowsAreUnchanged(t *testing.T) {
	read := func(r *wire.Reader) kv.Value {
		v, err := kv.ReadValue(r.Rest())
		if err != nil {
			t.Error(err)
		}
		return v
	}
	rows := []kv.Element{{Sub: []byte("a"), Value: []byte("value")}, {Sub: []byte("bc")}}
	v := kv.Value{Type: kv.Hash, Data: []byte("data"), ExpireAt: 300, Len: 2, Bytes: 4, ID: 5, Revision: 6, Tombstones: 7}
	v.Packed = v.Packed.Merge(rows, make([]byte, 100))
	formattest.Codec(t, v, kv.Value.AppendStored, read, "p\f\x01a\x05value\x02bc\x00c\xac\x02\x01\x02\x04\x05\x06\adata")
}
