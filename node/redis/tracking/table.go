// Package tracking remembers which clients of a node may have cached which keys, and queues
// their invalidations (CLIENT TRACKING). As in Redis, a key is its name, in any database.
//
// Invariant: a tracked read of a key is followed by an invalidation of it, or of all keys,
// if the key changes. Whatever is uncertain is invalidated.
package tracking

import (
	"context"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"shardkv/internal/changes"
	"shardkv/node/messaging/changefeed"
)

const (
	itemBytes = 160     // memory of a key that one client tracks, beside its name
	buckets   = 1 << 16 // of Table.changedAt
)

// Table is the tracking of one node.
type Table struct {
	feed         *changefeed.Feed // nil: no client can track
	subscription *changefeed.Subscription
	limit        int
	seed         maphash.Seed

	switching sync.Mutex    // orders the changes of the subscription; taken before mu
	tracking  atomic.Int64  // len(clients)
	clock     atomic.Uint64 // counts the calls of the feed

	mu       sync.Mutex
	clients  map[*Client]bool // those with tracking on
	keys     map[string][]*Client
	items    int
	bytes    int
	prefixes prefixIndex

	// A transaction reads a key before it is known to use it. These times of the clock tell
	// whether the key may have changed in between.
	changedAt []uint64 // by hash
	resetAt   uint64
}

// NewTable returns a table of up to limit bytes. It listens to the feed while a client tracks.
func NewTable(feed *changefeed.Feed, limit int) *Table {
	t := &Table{feed: feed, limit: limit, seed: maphash.MakeSeed(), clients: map[*Client]bool{}, keys: map[string][]*Client{}}
	if feed != nil {
		t.subscription = feed.Listen(t)
	}
	return t
}

// Available says whether the table has a change stream.
func (t *Table) Available() bool { return t.feed != nil }

// Active says whether any client tracks.
func (t *Table) Active() bool { return t.tracking.Load() > 0 }

// Wait returns once the change stream reaches the table, or is known not to.
func (t *Table) Wait(ctx context.Context) { t.subscription.Wait(ctx) }

// Time is a point in the table's history of changes.
type Time uint64

// Now returns the present time; see Client.Track.
func (t *Table) Now() Time { return Time(t.clock.Load()) }

// Counts are the figures of INFO.
type Counts struct{ Clients, Keys, Items, Prefixes int }

// Counts returns the present figures.
func (t *Table) Counts() Counts {
	t.mu.Lock()
	defer t.mu.Unlock()
	return Counts{len(t.clients), len(t.keys), t.items, len(t.prefixes.clients)}
}

// Changes implements changefeed.Listener.
func (t *Table) Changes(records []changes.Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.clock.Add(1)
	for i := range records {
		r := &records[i]
		if r.Kind == changes.Flushed {
			t.reset(now)
			continue
		}
		t.changedAt[t.bucket(r.Key)] = now
		t.invalidate(r.Key, r.Origin)
		t.prefixes.each(r.Key, func(c *Client) {
			if !c.wrote(r.Origin) && c.conn.CanRead(r.Key) {
				c.queue(&c.own, string(r.Key))
			}
		})
	}
}

// Gap implements changefeed.Listener.
func (t *Table) Gap() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reset(t.clock.Add(1))
}

// Late implements changefeed.Listener. A cache must not stay stale for so long.
func (t *Table) Late() { t.Gap() }

// Written invalidates a key that a client of this node has written, ahead of the change stream.
// Broadcasts are left to that, or each would come twice.
func (t *Table) Written(key []byte, origin uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.invalidate(key, origin)
}

// Flushed invalidates all keys after a flush by a client of this node.
func (t *Table) Flushed() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reset(t.clock.Add(1))
	for c := range t.clients {
		c.queueAll(&c.own)
	}
}

func (t *Table) bucket(key []byte) uint64 { return maphash.Bytes(t.seed, key) % buckets }

// reset invalidates all keys. Each shard reports a flush, so clients with nothing cached are spared.
func (t *Table) reset(now uint64) {
	if t.resetAt == now {
		return
	}
	t.resetAt, t.keys, t.items, t.bytes = now, map[string][]*Client{}, 0, 0
	for c := range t.clients {
		if len(c.keys) > 0 || c.options.Broadcast {
			c.keys = nil
			c.queueAll(&c.own)
		}
	}
}

// invalidate tells the clients that track a key, and forgets them.
func (t *Table) invalidate(key []byte, origin uint64) {
	clients := t.keys[string(key)]
	if len(clients) == 0 {
		return
	}
	name := string(key)
	for i := len(clients) - 1; i >= 0; i-- { // backwards, since remove fills a place with the last
		if c := clients[i]; !c.wrote(origin) {
			t.remove(c, name)
			c.queue(&c.own, name)
		}
	}
}

func (t *Table) add(c *Client, key []byte) {
	if _, ok := c.keys[string(key)]; ok {
		return
	}
	if c.keys == nil {
		c.keys = map[string]int{}
	}
	name := string(key)
	c.keys[name], t.keys[name] = len(t.keys[name]), append(t.keys[name], c)
	if t.items, t.bytes = t.items+1, t.bytes+len(name)+itemBytes; t.bytes > t.limit {
		t.evict()
	}
}

// evict invalidates arbitrary keys until the table fits its limit.
func (t *Table) evict() {
	for name := range t.keys {
		if t.invalidate([]byte(name), 0); t.bytes <= t.limit {
			return
		}
	}
}

func (t *Table) remove(c *Client, name string) {
	clients, at := t.keys[name], c.keys[name]
	last := len(clients) - 1
	clients[at] = clients[last]
	clients[at].keys[name], clients[last] = at, nil
	if t.keys[name] = clients[:last]; last == 0 {
		delete(t.keys, name)
	}
	if delete(c.keys, name); len(c.keys) == 0 {
		c.keys = nil
	}
	t.items, t.bytes = t.items-1, t.bytes-len(name)-itemBytes
}

// change runs a function that turns a client's tracking on or off, and adjusts the subscription.
func (t *Table) change(f func()) {
	t.switching.Lock()
	defer t.switching.Unlock()
	t.mu.Lock()
	if t.changedAt == nil {
		t.changedAt = make([]uint64, buckets)
	}
	f()
	t.tracking.Store(int64(len(t.clients)))
	t.mu.Unlock()
	t.subscription.Select(changes.Filter{Keys: t.Active()})
}
