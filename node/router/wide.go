package router

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/node/internal/coordinator"
	"shardkv/node/router/internal/lanes"
)

var _ coordinator.WideSession = (*Conn)(nil)

// These fail to compile if a wide batch could be too large for a lane.
const (
	_ = uint(MaxBatchCommands - coordinator.MaxWideCommands)
	_ = uint(MaxBatchBytes - coordinator.MaxWideWeight)
)

// RunWide implements coordinator.WideSession.
func (c *Conn) RunWide(ctx context.Context, b coordinator.WideBatch, redirect bool) ([]kv.Reply, error) {
	// The other ways deal with redirects, and with writes that have failed or are not fenced, command by command.
	hindered := c.failed || len(c.doubts) > 0 || redirect && c.r.redirects(b.Commands)
	if hindered || c.r.txnVersion() < version.WideBatches || !c.locate(b.Commands) {
		return nil, coordinator.ErrNotWide
	}
	start := time.Now()
	c.begin(ctx, len(b.Commands))
	for _, batch := range c.lanes.RunWide(b.Commands, c.shards[0], c.replies) {
		c.doubtBatch(batch, slices.Clone(c.shards))
	}
	err := wideError(c.replies[0])
	c.r.txns.CountWide(b, err)
	if err == coordinator.ErrNotWide { // the next way counts the traffic
		return nil, err
	}
	c.recordWide(b.Commands)
	c.r.observe(1, start)
	c.noteWrite(err)
	return c.replies, err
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

// locate says whether one group serves the keys of some commands. If so, c.shards has the shard of each key.
func (c *Conn) locate(cmds []kv.Command) bool {
	c.shards = c.shards[:0]
	if !c.r.dispatcher.KnowsKeys() {
		return false
	}
	var group shard.GID
	for _, cmd := range cmds {
		for _, key := range cmd.Keys() {
			id := c.r.keys().Of(key)
			gid := c.r.dispatcher.Serving(id)
			if len(c.shards) > 0 && gid != group {
				return false
			}
			group = gid
			c.shards = append(c.shards, id)
		}
	}
	return group != 0
}

// redirects says whether Redis Cluster would refuse the commands as one transaction on this node.
func (r *Router) redirects(cmds []kv.Command) bool {
	var keys []kv.Key
	for _, cmd := range cmds {
		keys = append(keys, cmd.AllKeys()...)
	}
	return r.admit(keys, true) != nil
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
