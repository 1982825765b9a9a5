// Package eviction runs the rules of package cache at a replica. The leader logs the settings,
// evicts keys and has writers wait. A follower gathers the keys that it reads, for the leader.
package eviction

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group/internal/publish"
	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/cache"
	"shardkv/internal/settings"
	"shardkv/internal/txn"
)

const (
	// recheck is how often a leader looks at its caches unasked.
	recheck = time.Second
	// retryPause follows an entry that has failed or evicted nothing.
	retryPause = 10 * time.Millisecond
	// stuckRest keeps a search that finds nothing to about a twentieth of a core.
	stuckRest = 20
	// stuckAfter keeps locked or expired keys in a few samples from causing a warning.
	stuckAfter = time.Second
)

// ErrDiskFull says that no Evict entry can be logged.
var ErrDiskFull = errors.New("the disk is full")

// Replica is the group that an Evictor works for.
type Replica interface {
	// ReadCache calls fn with the published keys of a cache.
	ReadCache(db uint8, fn func(cache.Keyspace)) error
	// LogCaches and Evict each commit an entry.
	LogCaches(ctx context.Context, c settings.Caches) error
	Evict(ctx context.Context, db uint8, seen int64, victims []cache.Victim) (machine.Result, error)
	// RecencyBytes returns the memory for the cache.Recency of all caches.
	RecencyBytes() int64
}

// Evictor is safe for concurrent use.
type Evictor struct {
	replica   Replica
	published *publish.Publisher
	woken     chan struct{}         // capacity 1
	term      atomic.Pointer[term]  // nil unless the replica leads
	underway  atomic.Pointer[round] // nil between two

	mu       sync.Mutex
	settings settings.Caches
	reads    map[cache.Use]struct{}
}

// term is what a leader keeps in memory.
type term struct {
	ended <-chan struct{}
	turn  chan struct{} // capacity 1; writers queue for it
	byDB  [math.MaxUint8 + 1]atomic.Pointer[database]
}

// round is the choice of some keys and their eviction.
type round struct {
	db   uint8
	done chan struct{}
}

// database is the leader's state of one cache.
type database struct {
	recency    *cache.Recency
	room       wake.Signal               // the limit may admit more
	stuckSince atomic.Pointer[time.Time] // nil unless samples have too little to evict

	picker cache.Picker // only Run uses these two
	resume time.Time

	mu        sync.Mutex
	limit     cache.Limit
	oversized map[string]uint64 // by key, the published index before its write; see Evictor.Stored
}

// New returns the evictor of a replica.
func New(r Replica, p *publish.Publisher) *Evictor {
	return &Evictor{replica: r, published: p, woken: make(chan struct{}, 1), reads: map[cache.Use]struct{}{}}
}

func (e *Evictor) view() *machine.View { return e.published.Load().View }

// Offer takes settings that the ctrler has stored, in any order.
func (e *Evictor) Offer(c settings.Caches) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if c.Num > e.settings.Num {
		e.settings = c
		wake.Poke(e.woken)
	}
}

// Logged returns the newest settings in this replica's shards.
func (e *Evictor) Logged() settings.Caches { return e.view().CacheSettings() }

func (e *Evictor) offered() settings.Caches {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.settings
}

// Report describes the caches as the leader has them now.
func (e *Evictor) Report() cache.Report {
	report := e.view().CacheReport()
	for _, u := range report.Caches {
		if d := e.led(u.DB); d != nil && u.Over() {
			if since := d.stuckSince.Load(); since != nil && time.Since(*since) >= stuckAfter {
				report.Stuck = append(report.Stuck, u.DB)
			}
		}
	}
	return report
}

// open returns the state of a cache, fitted to its number of keys.
func (e *Evictor) open(t *term, u cache.Usage) *database {
	e.mu.Lock()
	defer e.mu.Unlock()
	d := t.byDB[u.DB].Load()
	if d == nil {
		d = &database{recency: cache.NewRecency(), oversized: map[string]uint64{}}
		t.byDB[u.DB].Store(d)
	}
	d.recency.Fit(u.Keys, e.replica.RecencyBytes()/int64(max(1, len(e.view().Caches()))))
	return d
}

// update changes the limit, and has the first waiting writer look at it again.
func (d *database) update(change func(*cache.Limit)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.limit)
	d.room.Wake()
}

// Run does the work of one term, until ctx ends.
func (e *Evictor) Run(ctx context.Context) {
	t := &term{ended: ctx.Done(), turn: make(chan struct{}, 1)}
	e.term.Store(t)
	defer e.term.Store(nil)
	var moves moves
	for ctx.Err() == nil {
		moved := e.published.Moved.Next()
		newest := e.offered()
		pause := e.logSettings(ctx, newest)
		view := e.view()
		moving := moves.underWay(view, newest.Num)
		// A recovered group may have outdated settings, so a leader first needs those of its node.
		current := newest.Num != 0 && view.CacheSettings().Num >= newest.Num
		for _, u := range view.Caches() {
			if d := e.open(t, u); current {
				pause = min(pause, e.shrink(ctx, d, u, moving))
			}
		}
		t.forgetFormerCaches(e.view())
		select {
		case <-ctx.Done():
		case <-moved:
		case <-e.woken:
		case <-time.After(pause):
		}
	}
}

// logSettings commits a Caches entry if one is wanted, and returns when to look again.
func (e *Evictor) logSettings(ctx context.Context, newest settings.Caches) time.Duration {
	if !e.view().WantsCaches(newest) {
		return time.Hour
	}
	start := time.Now()
	_ = e.replica.LogCaches(ctx, newest) // After an error it is still wanted.
	if e.view().WantsCaches(newest) {
		wake.Sleep(ctx, min(max(retryPause, time.Since(start)), recheck)) // Clients get half of the log's time.
	}
	return 0
}

// shrink commits an Evict entry if one is wanted, and returns when to look again.
func (e *Evictor) shrink(ctx context.Context, d *database, u cache.Usage, moving bool) time.Duration {
	if !d.mustShrink(u, moving) {
		d.resume = time.Time{}
		return wake.Together(recheck)
	}
	start := time.Now()
	if start.Before(d.resume) {
		return d.resume.Sub(start)
	}
	r := &round{u.DB, make(chan struct{})}
	e.underway.Store(r)
	defer close(r.done)
	defer e.underway.Store(nil)
	var victims []cache.Victim
	var seen int64
	var stuck bool
	index := e.published.Load().Index
	err := e.replica.ReadCache(u.DB, func(keys cache.Keyspace) {
		seen = keys.Clock
		victims, stuck = d.pick(keys, index, moving)
	})
	var res machine.Result
	if err == nil && len(victims) > 0 {
		res, err = e.replica.Evict(ctx, u.DB, seen, victims)
		d.picker.Evicted(res.Keys, res.Freed)
	}
	if stuck {
		d.stuckSince.CompareAndSwap(nil, &start)
	} else {
		d.stuckSince.Store(nil)
	}
	d.update(func(l *cache.Limit) {
		l.Stuck = stuck || errors.Is(err, ErrDiskFull)
		l.Freed(res.Freed)
	})
	switch {
	case stuck && len(victims) == 0:
		d.resume = time.Now().Add(min(retryPause+stuckRest*time.Since(start), recheck))
	case err != nil, len(victims) > 0 && res.Keys == 0:
		d.resume = time.Now().Add(retryPause)
	}
	return 0
}

// mustShrink says whether keys are to be evicted. While shards move, a cache that is above the
// group's share loses only as much as writers add.
func (d *database) mustShrink(u cache.Usage, moving bool) (must bool) {
	d.update(func(l *cache.Limit) {
		spared := moving && l.Added <= 0
		if spared {
			l.Tolerate(u)
		}
		must = u.Over() && !spared
		if !must {
			l.Stuck = false
			d.stuckSince.Store(nil)
		}
		if !u.Over() {
			l.Added = 0
		}
	})
	return must
}

// Drain waits for an eviction that may have chosen some keys before they were reserved.
func (e *Evictor) Drain(ctx context.Context, reserved []txn.Op) {
	r := e.underway.Load()
	if r == nil || !slices.ContainsFunc(reserved, func(op txn.Op) bool { return op.Key.DB == r.db }) {
		return
	}
	select {
	case <-r.done:
	case <-ctx.Done():
	}
}

func (t *term) forgetFormerCaches(view *machine.View) {
	for db := range t.byDB {
		if d := t.byDB[db].Load(); d != nil && view.Cache(uint8(db)).Allowance == 0 {
			t.byDB[db].Store(nil)
			d.room.Wake()
		}
	}
}
