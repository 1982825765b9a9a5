package scan

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/local/budget"
	"shardkv/node/router/walkscope"
)

var errStopped = errors.New("the caller has seen enough keys")

// Count counts the keys of a database.
func (s *Scanner) Count(ctx context.Context, within walkscope.Shards, db uint8) (int64, error) {
	var sum atomic.Int64
	add := func(p group.Page) error {
		sum.Add(int64(p.Num))
		return nil
	}
	reached, err := s.survey(ctx, within, group.Walk{DB: db, Limit: surveyCount, CountOnly: true}, add)
	if err != nil {
		return 0, err
	}
	err = inParallel(ctx, unfinished(reached), func(ctx context.Context, id shard.ID) error {
		return s.EachPage(ctx, group.Walk{Shard: id, Position: reached[id].next, DB: db, Limit: countPageKeys, CountOnly: true}, add)
	})
	if err != nil {
		return 0, err
	}
	return sum.Load(), nil
}

// EachKey is router.Conn.EachMatch.
func (s *Scanner) EachKey(ctx context.Context, within walkscope.Shards, db uint8, pattern string, fn func(keys [][]byte) bool) error {
	var mu sync.Mutex
	stopped := false
	pass := func(p group.Page) error {
		mu.Lock()
		defer mu.Unlock()
		if stopped = stopped || !fn(p.Keys); stopped {
			return errStopped
		}
		return nil
	}
	reached, err := s.survey(ctx, within, group.Walk{DB: db, Limit: aheadKeys, Pattern: pattern}, pass)
	if err == nil {
		err = inParallel(ctx, unfinished(reached), func(ctx context.Context, id shard.ID) error {
			return s.EachPage(ctx, group.Walk{Shard: id, Position: reached[id].next, DB: db, Limit: aheadKeys, Pattern: pattern, Shards: 1}, pass)
		})
	}
	if stopped {
		return nil
	}
	return err
}

// SampleKeys returns a few keys from a random place. There may be none in a small database.
func (s *Scanner) SampleKeys(ctx context.Context, within walkscope.Shards, db uint8) ([][]byte, error) {
	if within != nil && !slices.Contains(within, true) {
		return nil, nil
	}
	at := rand.N(s.endOffset())
	for !within.Has(at.shard()) {
		at = rand.N(s.endOffset())
	}
	p, err := s.walk(ctx, group.Walk{Shard: at.shard(), DB: db, Position: at.position(), Limit: sampleKeys})
	return p.Keys, err
}

// Databases returns the databases that may have keys.
func (s *Scanner) Databases(ctx context.Context) (dbs kv.DBSet, err error) {
	var mu sync.Mutex
	err = s.EachShard(ctx, func(ctx context.Context, id shard.ID) error {
		page, err := s.walk(ctx, group.Walk{Shard: id, Limit: 1, CountOnly: true, ListDBs: true})
		mu.Lock()
		defer mu.Unlock()
		dbs = dbs.Union(kv.DBSetOf(page.DBs...))
		return err
	})
	return dbs, err
}

// EachShard calls fn for several shards at a time, from a random one on, until one fails.
func (s *Scanner) EachShard(ctx context.Context, fn func(context.Context, shard.ID) error) error {
	return inParallel(ctx, unfinished(make([]shardProgress, s.shards)), fn)
}

func unfinished(shards []shardProgress) (ids []shard.ID) {
	for id, s := range shards {
		if !s.done {
			ids = append(ids, shard.ID(id))
		}
	}
	return ids
}

// inParallel is EachShard for some shards.
func inParallel(ctx context.Context, ids []shard.ID, fn func(context.Context, shard.ID) error) error {
	if len(ids) == 0 {
		return context.Cause(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var wg sync.WaitGroup
	shards := int64(len(ids))
	first := rand.N(shards)
	for range min(walkers, shards) {
		wg.Go(func() {
			for i := next.Add(1); i <= shards && ctx.Err() == nil; i = next.Add(1) {
				if err := fn(ctx, ids[(first+i)%shards]); err != nil {
					cancel(err)
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// EachPage walks a shard to its end. Each page has the whole timeout: a long walk is no fault.
func (s *Scanner) EachPage(ctx context.Context, w group.Walk, fn func(group.Page) error) error {
	for ctx.Err() == nil {
		p, err := s.pageOfShard(ctx, w)
		if err == nil {
			err = deliver(ctx, p, fn)
		}
		if err != nil || p.Done {
			return err
		}
		w.Position = p.Next
	}
	return context.Cause(ctx)
}

// pageOfShard also takes a walk with Shards, whose pages may have more keys since the leader bounds their bytes.
func (s *Scanner) pageOfShard(ctx context.Context, w group.Walk) (group.Page, error) {
	if w.Shards == 0 {
		return s.walk(ctx, w)
	}
	runs, err := s.walkAhead(ctx, w)
	return runs[0], err
}

// deliver counts a page as memory of the request while fn has it.
func deliver(ctx context.Context, p group.Page, fn func(group.Page) error) error {
	lease, size := budget.From(ctx), keyBytes(p.Keys)
	lease.Charge(size)
	defer lease.Shrink(size)
	return fn(p)
}
