package router

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wake"
	"shardkv/node/router/internal/delivery"
	"shardkv/node/router/internal/scan"
)

// flushShards is how many shards are flushed at a time.
const flushShards = 256

// Flush deletes the keys of one database or of all, shard by shard.
func (c *Conn) Flush(ctx context.Context, db uint8, all bool) error {
	var begun bool
	err := c.fenceAll(ctx)
	if err == nil && c.r.txnVersion() >= version.V3 {
		begun, err = c.flushTogether(ctx, kv.FlushCommand(db, all))
	} else if err == nil {
		begun, err = c.flushByWalking(ctx, db, all)
	}
	c.floor = time.Now()
	if err != nil && begun {
		cause := strings.TrimPrefix(strings.TrimPrefix(err.Error(), "TIMEOUT "), "TRYAGAIN ")
		err = fmt.Errorf("TIMEOUT some keys may remain; send the command again (for one shard: %s)", cause)
	}
	c.failed = c.failed || err != nil
	return err
}

// flushTogether lets the node's clients share a flush, which costs a write in every shard. The first
// one that a client joins may have begun before its request, so only the second counts.
func (c *Conn) flushTogether(ctx context.Context, cmd kv.Command) (begun bool, err error) {
	for joined, own := 0, false; joined < 2; joined++ {
		_, shared, _ := c.r.flushes.Do(fmt.Sprint(cmd.Op, cmd.DB), func() (any, error) {
			own = true
			begun, err = c.flushInLog(ctx, cmd)
			return nil, err
		})
		if own || joined == 1 && shared == nil {
			return begun, err
		}
	}
	return c.flushInLog(ctx, cmd)
}

// flushInLog has every shard execute a kv.FlushCommand. begun says whether one has.
func (c *Conn) flushInLog(ctx context.Context, cmd kv.Command) (begun bool, err error) {
	left := make([]shard.ID, c.r.cfg.Shards)
	for i := range left {
		left[i] = shard.ID(i)
	}
	c.caller.set(ctx, c.notify)
	c.startTimeout()
	for pause := delivery.FirstPause; len(left) > 0; {
		shards := left[:min(len(left), flushShards)]
		replies := make([]kv.Reply, len(shards))
		w := c.begin(slices.Repeat([]kv.Command{cmd}, len(shards)), shards, mode{parts: true})
		c.end(w, len(w.segs) == 0 || c.await(w, true), replies)
		left = left[len(shards):]
		advanced := false
		for i, reply := range replies {
			switch {
			case reply.Kind == kv.Int && reply.Int == kv.FlushDone:
				begun, advanced = true, true
			case reply.Kind == kv.Int || handedBack(reply):
				left, advanced = append(left, shards[i]), advanced || reply.Int == kv.FlushBehind
			case err == nil || reply.Code() == kv.InDoubt:
				err = errors.New(string(reply.Data))
			}
		}
		if err != nil {
			return begun, err
		} else if advanced {
			c.startTimeout()
			continue
		}
		if wake.Sleep(c.until, pause); c.timeIsUp() {
			return begun, errors.New(string(lockedReply.Data))
		}
		pause = min(2*pause, longestRetryPause)
	}
	return begun, nil
}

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
				return errors.New(string(reply.Data))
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
