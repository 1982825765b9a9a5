package router

import (
	"context"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/node/router/walkscope"
)

// Scan returns keys from cursor on that pass a filter's DB, Type and Pattern, and the cursor that
// continues, 0 at the end. It looks at count keys of the type, or at up to filter.Limit while
// fewer than count match the pattern. There may be none though it is not the end. The
// text of an error is a whole error reply.
func (r *Router) Scan(ctx context.Context, within walkscope.Shards, filter group.Walk, cursor uint64, count int) (next uint64, keys [][]byte, err error) {
	return r.scanner.Scan(ctx, within, filter, cursor, count)
}

// DBSize counts the keys of database 0, each shard at its own moment. Errors as Scan's.
func (r *Router) DBSize(ctx context.Context, within walkscope.Shards) (int64, error) {
	return r.scanner.Count(ctx, within, 0)
}

// CountKeys is DBSize for any database.
func (c *Conn) CountKeys(ctx context.Context, within walkscope.Shards, db uint8) (int64, error) {
	c.doubts.AwaitGrace(ctx)
	return c.r.scanner.Count(ctx, within, db)
}

// EachMatch passes the keys of a database to fn, in pages and in no order, until it returns false.
// pattern is a group.Walk.Pattern, and fn also gets the pages that it leaves empty.
// Calls of fn do not overlap. Errors as Scan's.
func (c *Conn) EachMatch(ctx context.Context, within walkscope.Shards, db uint8, pattern string, fn func(keys [][]byte) bool) error {
	c.doubts.AwaitGrace(ctx)
	return c.r.scanner.EachKey(ctx, within, db, pattern, fn)
}

// Databases returns the databases that may have keys. Errors as Scan's.
func (c *Conn) Databases(ctx context.Context) (kv.DBSet, error) {
	c.doubts.AwaitGrace(ctx)
	return c.r.scanner.Databases(ctx)
}

// SampleKeys returns a few keys from a random place. There may be none in a small database.
func (c *Conn) SampleKeys(ctx context.Context, within walkscope.Shards, db uint8) ([][]byte, error) {
	return c.r.scanner.SampleKeys(ctx, within, db)
}
