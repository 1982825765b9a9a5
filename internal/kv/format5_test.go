package kv_test

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

func TestVersion5IsUnchanged(t *testing.T) {
	read := func(r *wire.Reader) kv.Command {
		c, _ := kv.ReadCommand(nil, r)
		return c
	}
	flush := kv.GuardedFlush(kv.FlushCommand(kv.DBOf(16), false), 0x0304)
	formattest.Codec(t, flush, kv.Command.Append, read, "\xff\x11\xf3\x01\b\x00\x00\x00\x00\x00\x00\x03\x04")
}
