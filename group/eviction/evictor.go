// Package eviction runs the rules of package cache at a replica. The leader logs the settings,
// evicts keys and has writers wait. Every replica records when keys were last used.
package eviction

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group/machine"
	"shardkv/group/publish"
	"shardkv/internal/base/wake"
	"shardkv/internal/cache"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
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
	// LogCaches, Evict and Tick each commit an entry.
	LogCaches(ctx context.Context, c settings.Caches) error
	Evict(ctx context.Context, db uint8, seen int64, victims []cache.Victim, grant cache.Grant) (machine.Result, error)
	Tick(ctx context.Context) (machine.Result, error)
	// LogTime returns the time of an entry that is proposed now, and EntryTime of the one that is being applied.
	LogTime() int64
	EntryTime() int64
	// RecencyBytes returns the memory for the cache.Recency of all caches.
	RecencyBytes() int64
}

// Peers reaches the evictors of other replicas.
type Peers interface {
	// Exchange swaps reports with the other groups' leaders, and waits briefly for those that
	// usually answer. Unless it is urgent, a recent exchange will do.
	Exchange(ctx context.Context, urgent bool)
	// Claims returns those of the other groups that were heard lately and have the same settings.
	Claims(db uint8, own cache.Report) []cache.Claim
	// Holders returns the nodes that answer and have a replica of a group. Group 0 has none.
	Holders(gid shard.GID, withSelf bool) []string
	// Page calls Evictor.Page on a node.
	Page(ctx context.Context, node string, c cache.Cursor) (cache.Page, error)
}

// Evictor is safe for concurrent use.
type Evictor struct {
	replica   Replica
	published *publish.Publisher
	woken     chan struct{}         // capacity 1
	term      atomic.Pointer[term]  // nil unless the replica leads
	underway  atomic.Pointer[round] // nil between two
	peers     atomic.Pointer[Peers]

	records     [math.MaxUint8 + 1]atomic.Pointer[record] // by database
	clockOffset atomic.Int64                              // the log time less wake.Monotonic
	pending     pendingShards
	reloaded    atomic.Bool

	mu       sync.Mutex
	settings settings.Caches
	reads    []cache.Access
}

// term is what a leader keeps in memory.
type term struct {
	ended <-chan struct{}
	byDB  [math.MaxUint8 + 1]atomic.Pointer[database]
}

// round is the choice of some keys and their eviction.
type round struct {
	db   uint8
	done chan struct{}
}

// database is the leader's state of one cache.
type database struct {
	grant      atomic.Pointer[cache.Grant]
	turn       chan struct{}             // capacity 1; writers queue for it
	room       wake.Signal               // the limit may admit more
	stuckSince atomic.Pointer[time.Time] // nil unless samples have too little to evict

	picker   cache.Picker // only Run uses these four
	throttle cache.Throttle
	granted  time.Time
	resume   time.Time

	mu        sync.Mutex
	limit     cache.Limit
	oversized map[string]oversizedKey // see Evictor.Stored
	ages      cache.Ages
	sampled   int64 // the log time of the ages
}

// New returns the evictor of a replica.
func New(r Replica, p *publish.Publisher) *Evictor {
	return &Evictor{replica: r, published: p, woken: make(chan struct{}, 1)}
}

func (e *Evictor) view() *machine.View { return e.published.Load().View }

// Connect gives the evictor its peers. Without them it evicts nothing.
func (e *Evictor) Connect(p Peers) {
	if e.peers.CompareAndSwap(nil, &p) {
		e.published.Moved.Wake() // Maintain waits for this signal.
	}
}

// connected returns nil before Connect.
func (e *Evictor) connected() Peers {
	if p := e.peers.Load(); p != nil {
		return *p
	}
	return nil
}

// Recheck has a leader look at its caches again.
func (e *Evictor) Recheck() { wake.Poke(e.woken) }

// led returns nil unless the replica leads and the database is a cache.
func (e *Evictor) led(db uint8) *database {
	if t := e.term.Load(); t != nil {
		return t.byDB[db].Load()
	}
	return nil
}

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
	report.Claims = map[uint8]cache.Claim{}
	for _, u := range report.Caches {
		d := e.led(u.DB)
		if d == nil {
			continue
		}
		report.Claims[u.DB] = e.claim(d, u)
		if since := d.stuckSince.Load(); since != nil && time.Since(*since) >= stuckAfter && e.usage(u.DB).Over() {
			report.Stuck = append(report.Stuck, u.DB)
		}
	}
	return report
}

// open returns the state of a cache, which it creates if necessary.
func (t *term) open(u cache.Usage) *database {
	if d := t.byDB[u.DB].Load(); d != nil {
		return d
	}
	d := &database{turn: make(chan struct{}, 1), oversized: map[string]oversizedKey{}}
	d.grant.Store(&cache.Grant{Allowance: max(u.Allowance, u.Bytes)})
	t.byDB[u.DB].CompareAndSwap(nil, d)
	return t.open(u)
}

// update changes the limit, and has the first waiting writer look at it again.
func (d *database) update(change func(*cache.Limit)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.limit)
	d.room.Wake()
}

// clearStuck makes no room, so it wakes no writer. That one would wake the evictor again, in a busy loop.
func (d *database) clearStuck() {
	d.stuckSince.Store(nil)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.limit.Stuck = false
}

// Run does the work of one term, until ctx ends.
func (e *Evictor) Run(ctx context.Context) {
	t := &term{ended: ctx.Done()}
	e.term.Store(t)
	defer e.term.Store(nil)
	for ctx.Err() == nil {
		moved := e.published.Moved.Next()
		newest := e.offered()
		pause := e.logSettings(ctx, newest)
		view := e.view()
		e.clockOffset.Store(e.replica.LogTime() - wake.Monotonic())
		// A recovered group may have outdated settings, so a leader first needs those of its node.
		current := newest.Num != 0 && view.CacheSettings().Num >= newest.Num
		for _, u := range view.Caches() {
			if d := t.open(u); current {
				pause = min(pause, e.shrink(ctx, d, u.DB))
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
