// Package doubts knows the writes of a node that may yet take effect although nobody waits for them,
// and keeps them from landing behind later commands.
//
// A write that got -TIMEOUT is in doubt, since a copy may still be on its way. The node fences it at once,
// however long that takes: it logs something at the write's shard that no late copy can pass.
// Until then, the write's connection sends nothing to its shards.
//
// A client that gives up a write reconnects and writes again. So once it has left, its write is abandoned, and
// holds back the later writes of all connections. Those wait for its keys until its request has ended. If it
// is then in doubt, they wait for its shards until it is fenced. Reads wait for no abandoned write.
package doubts

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
)

// Grace is how long a write in doubt holds back its connection's commands on other shards. It does
// not at all while its group has no leader, since a whole program may share the connection.
const Grace = time.Second

var (
	// ErrUnfenced refuses a command that a write in doubt could still overtake.
	ErrUnfenced = kv.NewError(kv.Unavailable, "TRYAGAIN not executed, because an earlier write of this connection that got -TIMEOUT may still reach the shard")
	// ErrBehindAbandoned refuses a write that the write of a client that has left could still overtake.
	ErrBehindAbandoned = kv.NewError(kv.Unavailable, "TRYAGAIN not executed, because an earlier write whose client has hung up may still reach the shard: see shardkv status")
)

// write is a write in doubt, or the request of a client that has left.
type write struct {
	owner *Conn

	// Of a write in doubt.
	shards []shard.ID // that it may write without holding a lock there
	since  time.Time
	fenced chan struct{} // nil for a request

	// Of an abandoned write. The mutex of the Set guards them.
	number uint64          // the order in which the clients left; 0 while its own is there
	keys   map[kv.Key]bool // that its request has declared
	flush  bool            // its request is one
}

func (w *write) inDoubt() bool { return w.fenced != nil }

func (w *write) isFenced() bool {
	select {
	case <-w.fenced:
		return true
	default:
		return false
	}
}

// Conn is one connection's view of the Set. Except for Abandon, it is used by one goroutine at a time.
type Conn struct {
	set     *Set
	notify  chan struct{}
	own     []*write // in doubt
	upTo    uint64   // the number of the last abandoned write that the present request waits for
	request *write   // the present one, if it is abandoned; guarded by the mutex of the Set

	queued atomic.Pointer[context.Context] // of the present request, while it has sent nothing; see Queue
}

// Conn returns the view of a new connection. notify is poked whenever a wait may be over.
func (s *Set) Conn(notify chan struct{}) *Conn { return &Conn{set: s, notify: notify} }

// Add notes a write in doubt, and has it fenced. fence makes one try, and says whether it has succeeded.
func (c *Conn) Add(shards []shard.ID, fence func(context.Context) bool) {
	w := &write{owner: c, shards: shards, since: time.Now(), fenced: make(chan struct{})}
	c.own = append(c.own, w)
	c.set.dispatcher.Start(func() { c.set.fence(w, fence) })
}

// fence tries until it succeeds, or the node stops.
func (s *Set) fence(w *write, try func(context.Context) bool) {
	for {
		ctx, cancel := context.WithTimeout(s.dispatcher.Context(), s.dispatcher.Timeout())
		fenced := try(ctx)
		cancel()
		if fenced {
			s.noteFenced(w)
			return
		}
		if !wake.Sleep(s.dispatcher.Context(), delivery.LongestPause) {
			return
		}
	}
}

// Arrive begins a request. It waits only for the writes that are abandoned by now, so clients that keep hanging up cannot starve it.
func (c *Conn) Arrive(ctx context.Context) {
	c.queued.Store(nil)
	c.upTo = c.set.newest.Load()
	c.AwaitGrace(ctx)
}

// AwaitGrace waits for the fences of the connection's writes, for up to their Grace.
func (c *Conn) AwaitGrace(ctx context.Context) {
	if len(c.own) == 0 {
		return
	}
	d := c.set.dispatcher
	for _, w := range c.own {
		until := w.since.Add(min(Grace, d.Timeout()/4))
		if time.Now().Before(until) && !d.Leaderless(d.Serving(w.shards[0])) {
			c.awaitFence(ctx, w, until)
		}
	}
	c.own = slices.DeleteFunc(c.own, (*write).isFenced)
}

// AwaitFences waits until all writes of the connection are fenced, for up to one timeout.
func (c *Conn) AwaitFences(ctx context.Context) error {
	until := time.Now().Add(c.set.dispatcher.Timeout())
	for _, w := range c.own {
		c.awaitFence(ctx, w, until)
		if !w.isFenced() {
			return ErrUnfenced
		}
	}
	return nil
}

func (c *Conn) awaitFence(ctx context.Context, w *write, until time.Time) {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	select {
	case <-w.fenced:
	case <-ctx.Done():
	case <-c.set.dispatcher.Context().Done():
	}
}

// Any says whether a write of the connection may yet take effect.
func (c *Conn) Any() bool {
	return slices.ContainsFunc(c.own, func(w *write) bool { return !w.isFenced() })
}

// Unfenced says whether a write of the connection may yet reach a shard.
func (c *Conn) Unfenced(s shard.ID) bool {
	return slices.ContainsFunc(c.own, func(w *write) bool { return slices.Contains(w.shards, s) && !w.isFenced() })
}

// BehindAbandoned says whether the present request has found any abandoned write.
func (c *Conn) BehindAbandoned() bool { return c.upTo > 0 }

// Clear says that no command of the present request has to wait.
func (c *Conn) Clear() bool { return len(c.own) == 0 && c.upTo == 0 }

// Check returns why a command for a shard must wait, or nil. The connection is notified when that may have changed.
func (c *Conn) Check(s shard.ID, cmd *kv.Command) error {
	if c.Unfenced(s) {
		return ErrUnfenced
	}
	if c.upTo == 0 || !cmd.IsWrite() {
		return nil
	}
	keys := cmd.AllKeys()
	if slices.ContainsFunc(keys, c.keyWaits) || len(keys) == 0 && c.flushWaits(s) {
		return ErrBehindAbandoned
	}
	return nil
}

// AwaitKeys waits until no abandoned write can land behind a write of some keys.
func (c *Conn) AwaitKeys(ctx context.Context, keys []kv.Key) error {
	for c.upTo > 0 && len(keys) > 0 {
		if !c.keyWaits(keys[0]) {
			keys = keys[1:]
			continue
		}
		select {
		case <-c.notify:
		case <-ctx.Done():
			return ErrBehindAbandoned
		case <-c.set.dispatcher.Context().Done():
			return ErrBehindAbandoned
		}
	}
	return nil
}

// Guard returns Check for the commands of a transaction, or nil if none has to wait. It waits
// only briefly for an abandoned write, since other transactions may share the attempt.
func (c *Conn) Guard() func(context.Context, kv.Command) error {
	if c.Clear() {
		return nil
	}
	return func(ctx context.Context, cmd kv.Command) error {
		keys := cmd.AllKeys()
		if slices.ContainsFunc(keys, func(key kv.Key) bool { return c.Unfenced(c.set.shardOf(key)) }) {
			return ErrUnfenced
		}
		if c.upTo == 0 || !cmd.IsWrite() {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, Grace)
		defer cancel()
		return c.AwaitKeys(ctx, keys)
	}
}
