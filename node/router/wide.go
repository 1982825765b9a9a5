package router

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/lanes"
	"shardkv/node/router/segment"
)

var _ coordinator.WideSession = (*Conn)(nil)

// These fail to compile if a wide batch could be too large for a lane.
const (
	_ = uint(segment.MaxBatchCommands - txn.MaxWideCommands)
	_ = uint(segment.MaxBatchBytes - txn.MaxWideWeight)
)

// RunWide implements coordinator.WideSession.
func (c *Conn) RunWide(ctx context.Context, b coordinator.WideBatch, redirect bool) ([]kv.Reply, error) {
	// The other ways deal with redirects, and with writes that have failed or are not fenced, command by command.
	hindered := c.failure != nil || c.doubts.Any() || redirect && c.r.redirects(b.Commands)
	if hindered || !c.r.dispatcher.KnowsKeys() {
		return nil, coordinator.ErrNotWide
	}
	if b.Unlogged {
		return c.runReads(ctx, b)
	}
	return c.runWrites(ctx, b)
}

// runWrites is RunWide for a batch that is logged.
func (c *Conn) runWrites(ctx context.Context, b coordinator.WideBatch) ([]kv.Reply, error) {
	start := time.Now()
	err := coordinator.ErrNotWide
	inLane := c.locate(b.Commands) && len(b.Watches) == 0
	if inLane {
		err = c.runInLane(ctx, b)
		b.MetLock = err == coordinator.ErrNotWide && c.replies[0].Code() == kv.Locked
	}
	if (!inLane || b.MetLock) && b.MaySpan {
		err = c.runInSteps(ctx, b)
	}
	if err == coordinator.ErrNotWide { // the next way counts the traffic
		return nil, err
	}
	c.recordWide(b.Commands)
	c.r.observe(1, start)
	return c.replies, err
}

func (c *Conn) runInLane(ctx context.Context, b coordinator.WideBatch) error {
	c.begin(ctx, len(b.Commands))
	r, memory := c.weighLocated(b.Commands)
	r.memory = memory
	r.home = c.shards[0]
	err := c.serve(ctx, r, func(context.Context) error {
		c.lanes.RunWide(b.Commands, c.shards, c.replies)
		return wideError(c.replies[0])
	})
	c.r.txns.CountWide(b, err)
	c.r.txns.CountWrites(coordinator.InWideBatch, 1)
	c.r.countHandBack(coordinator.InWideBatch, c.replies[0])
	return err
}

func (c *Conn) runInSteps(ctx context.Context, b coordinator.WideBatch) error {
	r, _ := c.weighLocated(b.Commands)
	r.timeout = c.r.cfg.Timeout
	return c.serve(ctx, r, func(ctx context.Context) (err error) {
		for i := 0; i < len(b.Commands) && c.doubts.BehindAbandoned(); i++ {
			if err := c.doubts.AwaitKeys(ctx, b.Commands[i].AllKeys()); err != nil {
				return err
			}
		}
		c.replies, err = c.r.txns.RunSpanning(ctx, b, c.r.cfg.Caches())
		return err
	})
}

// wideError interprets the first reply to a wide batch. It returns nil if the batch was executed.
func wideError(first kv.Reply) error {
	switch {
	case lanes.HandedBack(first): // for a lock, a move, a limit or a short disk
		return coordinator.ErrNotWide
	case first.Code() == kv.InDoubt:
		return txn.ErrInDoubt
	case failsPipeline(first.Code()):
		return first.Err()
	}
	return nil
}

// locate puts the shard of each key into c.shards, and says whether one group serves them all.
func (c *Conn) locate(cmds []kv.Command) bool {
	c.shards = c.shards[:0]
	for _, cmd := range cmds {
		for _, key := range cmd.Keys() {
			c.shards = append(c.shards, c.r.keys().Of(key))
		}
	}
	if len(c.shards) == 0 {
		return false
	}
	gid := c.r.dispatcher.Serving(c.shards[0])
	return gid != 0 && !slices.ContainsFunc(c.shards[1:], func(s shard.ID) bool { return c.r.dispatcher.Serving(s) != gid })
}

// redirects says whether Redis Cluster would refuse the commands as one transaction on this node.
func (r *Router) redirects(cmds []kv.Command) bool {
	var keys []kv.Key
	for _, cmd := range cmds {
		keys = append(keys, cmd.AllKeys()...)
	}
	return r.checkSlots(keys, true) != nil
}

// recordWide counts the keys of the commands that locate was given.
func (c *Conn) recordWide(cmds []kv.Command) {
	c.r.sampleCommands(cmds)
	shards := c.shards
	for _, cmd := range cmds {
		for _, key := range cmd.Keys() {
			c.r.cfg.Traffic.Record(shards[0], cmd.DB, key, cmd.IsWrite())
			shards = shards[1:]
		}
	}
}
