package router

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/internal/scan"
)

// flushByWalking is the way of cluster version 2: ordinary DELs, a page at a time.
func (c *Conn) flushByWalking(ctx context.Context, db uint8, all bool) (bool, error) {
	var begun atomic.Bool
	var mu sync.Mutex
	err := c.r.scanner.EachShard(ctx, func(ctx context.Context, id shard.ID) error {
		conn := c.r.Conn()
		defer conn.Close()
		err := conn.flushShard(ctx, group.Walk{Shard: id, DB: db, Limit: scan.PageKeys, ListDBs: all}, &begun)
		mu.Lock()
		defer mu.Unlock()
		c.doubts = append(c.doubts, conn.doubts...)
		return err
	})
	return begun.Load(), err
}

func (c *Conn) flushShard(ctx context.Context, w group.Walk, begun *atomic.Bool) error {
	var others []byte
	deletePage := func(p group.Page) error {
		if w.ListDBs {
			others = p.DBs
		}
		for keys := range slices.Chunk(p.Keys, scan.PageKeys) {
			begun.Store(true)
			if reply := c.Do(ctx, []kv.Command{{Op: kv.OpDel, DB: w.DB, Args: keys}}, Options{})[0]; reply.Kind == kv.Error {
				return reply.Err()
			}
		}
		return nil
	}
	first, err := w.DB, c.r.scanner.EachPage(ctx, w, deletePage)
	for _, db := range others {
		if w.DB, w.ListDBs = db, false; err == nil && db != first {
			err = c.r.scanner.EachPage(ctx, w, deletePage)
		}
	}
	return err
}
