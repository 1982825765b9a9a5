package forward

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/formattest"
)

// Package execute pins how a kv.Once is read.
func TestVersion8ScriptIsUnchanged(t *testing.T) {
	once := &kv.Once{Key: []byte("record"), Number: 4, Checksum: 5, Window: 6}
	script := Script{Function: true, Name: "name", Args: [][]byte{[]byte("0")}, Once: once}
	formattest.Bytes(t, script.AppendItem(nil), "\x03\x01\x00\x04name\x01\x010\x00\x06record\x04\x06\x00\x00\x00\x00\x00\x00\x00\x00\x05\x00")
}
