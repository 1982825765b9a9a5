package router

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/router/deadline"
	"shardkv/node/router/delivery"
	"shardkv/node/router/lanes"
)

// A write that was answered -TIMEOUT may still be on its way. Its connection fences it before
// going on: it logs something at the write's shard that no late copy can pass.
//
// Commands for the write's shards do not run before that. Others wait for fenceGrace at most, and
// not at all for a group without a leader, since a whole program may share the connection.

const fenceGrace = time.Second

// doubt is a write of a connection that may yet take effect.
type doubt struct {
	shards []shard.ID                 // that it may write without holding a lock there
	fence  func(context.Context) bool // one try
	fenced chan struct{}

	abandoned bool // the node's other connections wait for it too; see abandoned.go

	mu      sync.Mutex
	running bool      // a goroutine tries to fence it
	began   time.Time // when that started
	wanted  time.Time // until when it goes on
}

func (d *doubt) isFenced() bool {
	select {
	case <-d.fenced:
		return true
	default:
		return false
	}
}

// doubtBatch notes writes that were given up in a batch. The first shard is that of its lane.
func (c *Conn) doubtBatch(batch lanes.Doubt, shards []shard.ID) {
	timers := c.r.timers
	c.doubts = append(c.doubts, &doubt{shards: shards, fenced: make(chan struct{}), fence: func(ctx context.Context) bool {
		until := deadline.New(timers)
		until.Start(ctx)
		defer until.Stop()
		return batch.Fence(until)
	}})
}

// doubtCommit notes the error of a transaction, if its commit is in doubt.
func (c *Conn) doubtCommit(err error) {
	if commit, ok := errors.AsType[*txn.Doubt](err); ok {
		r := c.r
		c.doubts = append(c.doubts, &doubt{shards: commit.Shards, fenced: make(chan struct{}), fence: func(ctx context.Context) bool {
			return commit.Fence(r.cluster(ctx)) == nil
		}})
	}
}

// fence is called before commands are executed. It has the connection's doubts fenced, and
// waits for the grace of each.
func (c *Conn) fence(ctx context.Context) {
	if len(c.doubts) == 0 {
		return
	}
	graces := make([]time.Time, len(c.doubts))
	for i, d := range c.doubts {
		graces[i] = c.startFence(d).Add(min(fenceGrace, c.r.cfg.Timeout/4))
	}
	for i, d := range c.doubts {
		if node, _ := c.r.cfg.Table.Leader(c.r.dispatcher.Serving(d.shards[0])); node != "" && time.Now().Before(graces[i]) {
			ctx, cancel := context.WithDeadline(ctx, graces[i])
			_ = c.awaitFence(ctx, d)
			cancel()
		}
	}
	c.doubts = slices.DeleteFunc(c.doubts, (*doubt).isFenced)
}

// fenceAll is fence for a command that uses every shard.
func (c *Conn) fenceAll(ctx context.Context) error {
	if len(c.doubts) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.r.cfg.Timeout)
	defer cancel()
	c.fence(ctx)
	for _, d := range c.doubts {
		if err := c.awaitFence(ctx, d); err != nil {
			return err
		}
	}
	return nil
}

func (c *Conn) awaitFence(ctx context.Context, d *doubt) error {
	select {
	case <-d.fenced:
		return nil
	case <-ctx.Done():
	case <-c.r.ctx.Done():
	}
	return lanes.ErrUnfenced
}

// startFence has a doubt tried for as long as a command that arrives now may wait. It returns
// when the tries began.
func (c *Conn) startFence(d *doubt) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	now, r, notify := time.Now(), c.r, c.deadline.Notify()
	d.wanted = now.Add(r.cfg.Timeout)
	if !d.running {
		d.running, d.began = true, now
		r.dispatcher.Start(func() { d.run(r, notify) })
	}
	return d.began
}

func (d *doubt) run(r *Router, notify chan struct{}) {
	for d.isWanted() {
		if d.try(r) {
			close(d.fenced)
			wake.Poke(notify)
			return
		}
		if !wake.Sleep(r.ctx, delivery.LongestPause) {
			return
		}
	}
}

// try says whether the doubt was fenced within one timeout.
func (d *doubt) try(r *Router) bool {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Timeout)
	defer cancel()
	return d.fence(ctx)
}

func (d *doubt) isWanted() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.running = time.Now().Before(d.wanted)
	return d.running
}

// unfenced says whether a write of the connection may yet reach a shard.
func (c *Conn) unfenced(s shard.ID) bool {
	return slices.ContainsFunc(c.doubts, func(d *doubt) bool { return slices.Contains(d.shards, s) && !d.isFenced() })
}

// guard returns the coordinator.Request.Guard of the connection's next transaction.
func (c *Conn) guard(ctx context.Context) func(kv.Command) error {
	if len(c.doubts) == 0 && c.abandonedUpTo == 0 {
		return nil
	}
	return func(cmd kv.Command) error {
		for _, key := range cmd.AllKeys() {
			if c.unfenced(c.r.keys().Of([]byte(key.Name))) {
				return lanes.ErrUnfenced
			}
		}
		if !cmd.IsWrite() || c.abandonedUpTo == 0 {
			return nil
		}
		// The wait for undeclared keys is short, since other transactions may share the attempt.
		ctx, cancel := context.WithTimeout(ctx, fenceGrace)
		defer cancel()
		return c.awaitAbandoned(ctx, cmd.AllKeys())
	}
}
