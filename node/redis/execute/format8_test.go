package execute

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/cespare/xxhash/v2"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

// If one of these changes, a retry at a node of another release runs again or gets -ONCE.
func TestRecordsAreUnchanged(t *testing.T) {
	formattest.Bytes(t, recordName(shard.Map{Shards: 256}, []byte("key"), "user", []byte("id")), "{*I}\xe7\xd9t\xef\xbd1\xb2\u07c4\x83\x9e\xf1_\xf53\x97")

	checksum := xxhash.NewWithSeed(3)
	sumCall(checksum, "set", bytes.Fields([]byte("key value")))
	sumCall(checksum, "eval", bytes.Fields([]byte("return 0")))
	formattest.Bytes(t, binary.BigEndian.AppendUint64(nil, checksum.Sum64()), "\x81\x85)\x81\xc1\x8a\xc3L")

	once := &kv.Once{Key: []byte("name"), Number: 1, Checksum: 2, Window: 3, Commands: 4, Waits: true}
	formattest.Bytes(t, kv.Env{}.Record(once, kv.IntReply(5), 0).Value.Data, "\x01\x00\x00\x00\x00\x00\x00\x00\x02\x02\n")

	cmd := kv.Command{Op: kv.OpDel, DB: 6, Origin: 7, Once: once, Args: [][]byte{[]byte("key")}}
	read := func(r *wire.Reader) kv.Command {
		cmd, _ := kv.ReadLogged(nil, r)
		return cmd
	}
	formattest.Codec(t, cmd, kv.Command.Append, read, "\xfa\x00\x00\x00\x00\x00\x00\x00\a\xf9\x04name\x01\x03\x04\x00\x00\x00\x00\x00\x00\x00\x02\x01\xff\x06\x14\x01\x03key")
}
