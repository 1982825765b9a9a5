package eviction

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/cache"
)

// shrink makes room in a cache if that is wanted, and returns when to look again.
func (e *Evictor) shrink(ctx context.Context, d *database, db uint8) time.Duration {
	if len(d.oversizedKeys()) > 0 { // The claim leaves them out, so they must still exist.
		index := e.published.Load().Index
		_ = e.replica.ReadCache(db, func(keys cache.Keyspace) { d.review(keys, index, e.largestKey(db)) }) // or next time
	}
	if e.needsGrant(d, db) {
		e.renewGrant(ctx, d, db)
	}
	start := time.Now()
	switch {
	case !e.usage(db).Over(), !d.grant.Load().Evicts:
		d.resume = time.Time{}
		d.clearStuck()
		return e.idlePause(d, db)
	case e.pending.holdMost(e.view().CacheReport().KeysByShard[db]):
		return retryPause
	case start.Before(d.resume):
		return d.resume.Sub(start)
	}

	choice, res, err := e.runRound(ctx, d, db)
	diskFull := errors.Is(err, ErrDiskFull)
	if diskFull {
		d.setAges(cache.Ages{Reserve: math.MaxInt64}, e.now()) // No other group may count on this one.
	}
	if choice.Stuck && !res.More {
		d.stuckSince.CompareAndSwap(nil, &start)
	} else {
		d.stuckSince.Store(nil)
	}
	d.update(func(l *cache.Limit) {
		l.Stuck = choice.Stuck || diskFull
		if res.More { // Writers do not wait while Ticks work on other databases.
			l.Stuck = res.Freed == 0
		}
		l.Freed(res.Freed)
	})
	switch {
	case res.More:
	case choice.Empty:
		d.resume = time.Now().Add(min(retryPause+stuckRest*time.Since(start), recheck))
	case err != nil, len(choice.Victims) > 0 && res.Keys == 0:
		d.resume = time.Now().Add(retryPause)
	}
	return 0
}

// runRound samples keys, and evicts the oldest unless expired keys or those of another group
// should go first. Result.More says that enough expired keys may be left to make the room.
func (e *Evictor) runRound(ctx context.Context, d *database, db uint8) (choice cache.Choice, res machine.Result, err error) {
	r := &round{db, make(chan struct{})}
	e.underway.Store(r)
	defer close(r.done)
	defer e.underway.Store(nil)
	var seen, excess int64
	index := e.published.Load().Index
	err = e.readCache(d, db, func(keys cache.Keyspace) {
		seen = keys.Clock
		excess = keys.Bytes - keys.Allowance
		choice = d.pick(keys, index, e.largestKey(db))
	})
	if err == nil && choice.Expired > 0 {
		res, err = e.expire(ctx, db)
		res.More = res.More && choice.Expired >= excess // A Tick reports on all databases.
	}
	if res.More {
		d.setAges(cache.Ages{}, seen)
	}
	if err != nil || res.More {
		return choice, res, err
	}
	if choice.Ages != (cache.Ages{}) {
		d.setAges(choice.Ages, seen)
	}
	if !e.allot(d, db).Evicts {
		e.renewGrant(ctx, d, db)
	}
	grant := *d.grant.Load()
	// A shard may have arrived just before the sample, and become pending after it.
	choice.Victims = slices.DeleteFunc(choice.Victims, func(v cache.Victim) bool { return e.pending.has(e.access(db, v.Key).Shard) })
	if !grant.Evicts {
		return cache.Choice{}, res, err
	}
	if len(choice.Victims) > 0 {
		res, err = e.replica.Evict(ctx, db, seen, choice.Victims, grant)
		d.picker.Evicted(res.Keys, res.Freed)
	}
	return choice, res, err
}

// readCache adds what the evictor knows to Replica.ReadCache.
func (e *Evictor) readCache(d *database, db uint8, fn func(cache.Keyspace)) error {
	return e.replica.ReadCache(db, func(keys cache.Keyspace) {
		keys.Allowance = d.grant.Load().Allowance
		keys.LastUse = e.record(db).lastUse
		keys.KeysByShard = e.pending.leaveOut(keys.KeysByShard)
		fn(keys)
	})
}

// expire commits a Tick without the usual pause, if one is due. Result.Freed is by how much the cache has shrunk meanwhile.
func (e *Evictor) expire(ctx context.Context, db uint8) (machine.Result, error) {
	before := e.published.Load()
	if before.Expiry == 0 || before.Expiry > before.View.Clock() {
		return machine.Result{}, nil
	}
	res, err := e.replica.Tick(ctx)
	res.Freed = max(0, before.View.Cache(db).Bytes-e.view().Cache(db).Bytes)
	return res, err
}
