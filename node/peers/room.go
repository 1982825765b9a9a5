package peers

import (
	"context"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/wire"
	"shardkv/node/local/budget"
	"shardkv/node/peers/rpc"
)

// roomOf returns the kv.Room that the reads of one call share. It follows them in the request.
func roomOf(reads []group.Read) kv.Room {
	if len(reads) == 0 {
		return kv.SmallRoom
	}
	return reads[0].Command.Room
}

func readRoom(r *wire.Reader) kv.Room {
	if r.Len() == 0 {
		return 0
	}
	return kv.Room(r.Int(int(kv.FullRoom)))
}

type readFunc func([]group.Read) ([]group.ReadReply, error)

// withinRoom executes reads. A large one first takes memory from the lease, which the caller
// releases once the reply is encoded or handed on.
func withinRoom(ctx context.Context, lease *budget.Lease, reads []group.Read, read readFunc) ([]group.ReadReply, error) {
	if len(reads) > 0 && reads[0].Command.Room > kv.SmallRoom {
		room := int64(reads[0].Command.Room)
		if lease.Grow(ctx, room+min(room, kv.MaxReply)) != nil {
			return nil, rpc.ErrOverloaded
		}
	}
	return read(reads)
}
