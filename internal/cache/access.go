package cache

import (
	"encoding/binary"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// Access is a use as replicas send and save it, from cluster version 7 on.
type Access struct {
	Use
	Shard shard.ID
	At    int64 // log time; 0 for a follower's read, which its leader dates
}

// Append appends the encoding, which has only the bits of the hash that Recency keeps.
func (a Access) Append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(append(b, a.DB), uint32(a.Hash))
	return wire.AppendUvarints(b, uint64(a.Shard), uint64(a.At))
}

// EachAccess calls fn for encoded accesses, up to the first malformed one.
func EachAccess(b []byte, fn func(Access)) {
	for r := wire.NewReader(b); r.Len() > 0; {
		a := Access{Use{r.Byte(), uint64(r.Uint32())}, shard.ReadID(r), int64(r.Uvarint())}
		if r.Err() != nil {
			return
		}
		fn(a)
	}
}

// Cursor is a position in a replica's Recency of one shard.
type Cursor struct {
	GID   shard.GID
	DB    uint8
	Shard shard.ID
	From  uint64 // 0, or a Page.Next
}

// Page is what follows a Cursor.
type Page struct {
	Accesses []byte
	Next     uint64 // 0 = this page is the last
}
