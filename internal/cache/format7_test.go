package cache

import (
	"testing"

	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

func TestVersion7IsUnchanged(t *testing.T) {
	formattest.Codec(t, Grant{Share: 2, Allowance: 300, Evicts: true}, Grant.Append, ReadGrant, "\x02\xac\x02")

	read := func(r *wire.Reader) (last Access) {
		EachAccess(r.Rest(), func(a Access) { last = a })
		return last
	}
	access := Access{Use: Use{DB: 200, Hash: 0x02030405}, Shard: 130, At: 700}
	formattest.Codec(t, access, Access.Append, read, "\xc8\x02\x03\x04\x05\x82\x01\xbc\x05")
}
