package kv_test

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/formattest"
)

func TestVersion6IsUnchanged(t *testing.T) {
	load := kv.LoadCommand(2, []byte("key"), kv.Hash, 300, false, [][][]byte{{[]byte("field"), []byte("value")}})
	formattest.Bytes(t, kv.LoadIfExists(load).Append(nil), "\xff\x02\xfe\x03\x03key\x05\x01\xac\x02\x00\x01\f\x05field\x05value")
}
