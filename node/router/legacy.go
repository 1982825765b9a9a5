package router

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/lanes"
	"shardkv/node/router/scan"
)

// flushByWalking flushes below version.DatabaseTables: it sends ordinary DELs, a page at a time.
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

// halve reads an MGET whose values are too many for one reply in two pieces. It is used below
// version.Transactions.
func (c *Conn) halve(cmd kv.Command, id shard.ID, opt lanes.Options) kv.Reply {
	n := len(cmd.Args) / 2
	whole := kv.Reply{Kind: kv.Array}
	size := 0
	for _, args := range [][][]byte{cmd.Args[:n], cmd.Args[n:]} {
		var reply [1]kv.Reply
		c.round(ofPieces, []kv.Command{{Op: cmd.Op, Args: args}}, []shard.ID{id}, reply[:], lanes.Options{ReadOnly: opt.ReadOnly, Admitted: true})
		size += reply[0].Size()
		switch {
		case reply[0].Kind == kv.Error:
			return reply[0]
		case size > MaxMerged:
			return kv.ErrorReply(textMerged)
		}
		whole.Items = append(whole.Items, reply[0].Items...)
	}
	return whole
}
