package router

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

const sampleKeys = 16 // of SampleKeys

var errStopped = errors.New("the caller has seen enough keys")

// DBSize counts the keys of database 0, each page of each shard at its own
// moment. Errors as Scan's.
func (r *Router) DBSize(ctx context.Context) (int64, error) { return r.countKeys(ctx, 0) }

// CountKeys is DBSize for any database.
func (c *Conn) CountKeys(ctx context.Context, db uint8) (int64, error) { return c.r.countKeys(ctx, db) }

func (r *Router) countKeys(ctx context.Context, db uint8) (int64, error) {
	var sum atomic.Int64
	err := r.eachShard(ctx, func(ctx context.Context, id shard.ID) error {
		return r.eachPage(ctx, group.Walk{Shard: id, DB: db, Limit: countPageKeys, CountOnly: true}, func(p group.Page) error {
			sum.Add(int64(p.Num))
			return nil
		})
	})
	if err != nil {
		return 0, err
	}
	return sum.Load(), nil
}

// EachKey passes the keys of a database to fn, in pages and in no order, until
// it returns false. Calls of fn do not overlap. Errors as Scan's.
func (c *Conn) EachKey(ctx context.Context, db uint8, fn func(keys [][]byte) bool) error {
	var mu sync.Mutex
	stopped := false
	err := c.r.eachShard(ctx, func(ctx context.Context, id shard.ID) error {
		return c.r.eachPage(ctx, group.Walk{Shard: id, DB: db, Limit: scanPageKeys}, func(p group.Page) error {
			mu.Lock()
			defer mu.Unlock()
			if stopped = stopped || !fn(p.Keys); stopped {
				return errStopped
			}
			return nil
		})
	})
	if stopped {
		return nil
	}
	return err
}

// SampleKeys returns a few keys from a random place. There may be none in a small database.
func (c *Conn) SampleKeys(ctx context.Context, db uint8) ([][]byte, error) {
	at := rand.N(c.r.endOffset())
	p, err := c.r.walk(ctx, time.Now().Add(c.r.cfg.Timeout), group.Walk{Shard: at.shard(), DB: db, Position: at.position(), Limit: sampleKeys})
	return p.Keys, err
}

// Flush deletes the keys of one database or of all, a page at a time. It uses
// ordinary DELs, so that watches, locks and moves need not know of it.
func (c *Conn) Flush(ctx context.Context, db uint8, all bool) error {
	var begun atomic.Bool
	err := c.r.eachShard(ctx, func(ctx context.Context, id shard.ID) error {
		return c.r.flushShard(ctx, group.Walk{Shard: id, DB: db, Limit: scanPageKeys, ListDBs: all}, &begun)
	})
	c.floor = time.Now()
	if err != nil && begun.Load() {
		err = fmt.Errorf("TIMEOUT some keys may remain; send the command again: %s", strings.TrimPrefix(err.Error(), "TIMEOUT "))
	}
	c.failed = c.failed || err != nil
	return err
}

func (r *Router) flushShard(ctx context.Context, w group.Walk, begun *atomic.Bool) error {
	conn := r.Conn()
	defer conn.Close()
	var others []byte
	deletePage := func(p group.Page) error {
		if w.ListDBs {
			others = p.DBs
		}
		for keys := range slices.Chunk(p.Keys, scanPageKeys) {
			begun.Store(true)
			if reply := conn.Do(ctx, []kv.Command{{Op: kv.OpDel, DB: w.DB, Args: keys}}, Options{})[0]; reply.Kind == kv.Error {
				return errors.New(string(reply.Data))
			}
		}
		return nil
	}
	first, err := w.DB, r.eachPage(ctx, w, deletePage)
	for _, db := range others {
		if w.DB, w.ListDBs = db, false; err == nil && db != first {
			err = r.eachPage(ctx, w, deletePage)
		}
	}
	return err
}

// eachShard calls fn for several shards at a time, from a random one on, until one fails.
func (r *Router) eachShard(ctx context.Context, fn func(context.Context, shard.ID) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var walkers sync.WaitGroup
	shards := int64(r.cfg.Shards)
	first := rand.N(shards)
	for range min(countWalkers, shards) {
		walkers.Go(func() {
			for i := next.Add(1); i <= shards && ctx.Err() == nil; i = next.Add(1) {
				if err := fn(ctx, shard.ID((first+i)%shards)); err != nil {
					cancel(err)
				}
			}
		})
	}
	walkers.Wait()
	return context.Cause(ctx)
}

// eachPage walks a shard to its end. Each page has the whole timeout: a long walk is no fault.
func (r *Router) eachPage(ctx context.Context, w group.Walk, fn func(group.Page) error) error {
	for ctx.Err() == nil {
		p, err := r.walk(ctx, time.Now().Add(r.cfg.Timeout), w)
		if err == nil {
			err = fn(p)
		}
		if err != nil || p.Done {
			return err
		}
		w.Position = p.Next
	}
	return context.Cause(ctx)
}
