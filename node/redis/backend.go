package redis

import (
	"context"

	"shardkv/node/redis/departure"
	"shardkv/node/redis/execute"
	"shardkv/node/redis/introspect"
	"shardkv/node/router/walkscope"
)

// Backend executes what a node cannot answer by itself. Its methods may be
// called from any goroutine.
type Backend interface {
	// Conn returns the place where the commands of one client connection are
	// executed in order. It is called at the connection's first data command.
	Conn() execute.Backend

	// Scan returns keys from cursor on and the cursor that continues, 0 at the
	// end. Keys of equal position are returned together, so there may be more
	// than opt.Count, and there may be none though next is not 0. An error's
	// text is sent to the client as an error reply ("TRYAGAIN …"); without a
	// leading code in capitals it is sent as "ERR …".
	Scan(ctx context.Context, within walkscope.Shards, cursor uint64, opt execute.ScanOptions) (next uint64, keys [][]byte, err error)

	// DBSize counts the keys of database 0 exactly. Errors as Scan's.
	DBSize(ctx context.Context, within walkscope.Shards) (int64, error)

	// Topology says who leads what, as this node knows it now. The value is
	// shared and must not be changed by either side.
	Topology() introspect.Topology

	departure.Backend
	walkscope.Leader
}
