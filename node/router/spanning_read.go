package router

import (
	"context"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/wave"
	"shardkv/node/local/budget"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/lanes"
)

// spanningRounds is as many rounds as a transaction takes at best. The first may only fetch new marks.
const spanningRounds = 2

// chainShare divides the timeout for the reads of a chain. If one needs a dead group, the others must go on.
const chainShare = 8

func (r *Router) hasWaves() bool { return r.cfg.Waves != nil }

// runReads is RunWide for a batch that only reads.
func (c *Conn) runReads(ctx context.Context, b coordinator.WideBatch) ([]kv.Reply, error) {
	if c.locate(b.Commands) {
		return nil, coordinator.ErrNotWide // In one group a transaction takes one round too, and never a second.
	}
	start := time.Now()
	c.begin(ctx, len(b.Commands))
	r, _ := c.weighLocated(b.Commands)
	err := c.serve(ctx, r, func(ctx context.Context) error {
		if b.NoRetry {
			return c.readBriefly(ctx, b.Commands)
		}
		return c.readSpanning(b.Commands, c.replies)
	})
	if err == coordinator.ErrNotWide {
		return nil, err
	}
	c.recordWide(b.Commands)
	c.r.observe(1, start)
	c.r.txns.CountExecs(b.Execs, err)
	return c.replies, err
}

// readBriefly is readSpanning for a chain, whose commands go another way after any failure.
func (c *Conn) readBriefly(ctx context.Context, cmds []kv.Command) error {
	ctx, cancel := context.WithTimeout(ctx, c.r.cfg.Timeout/chainShare)
	defer cancel()
	c.deadline.Start(ctx)
	defer c.deadline.Stop()
	if c.readSpanning(cmds, c.replies) != nil {
		return coordinator.ErrNotWide
	}
	return nil
}

// readAtomically executes a command such as MGET on several shards.
func (c *Conn) readAtomically(cmd kv.Command) kv.Reply {
	replies := make([]kv.Reply, 1)
	switch err := c.readSpanning([]kv.Command{cmd}, replies); err {
	case nil:
		return replies[0]
	case coordinator.ErrNotWide:
		return c.atomically(cmd)
	default:
		return kv.ErrorOf(err).Reply()
	}
}

// readSpanning executes reads of several groups at one instant. It returns coordinator.ErrNotWide
// if they need a transaction.
func (c *Conn) readSpanning(cmds []kv.Command, replies []kv.Reply) error {
	if !c.r.hasWaves() || c.doubts.Any() {
		return coordinator.ErrNotWide
	}
	read, ok := wave.Divide(cmds, c.r.keys(), c.r.dispatcher.Serving)
	if !ok || c.spanningReads.Skip() {
		return coordinator.ErrNotWide
	}
	ofParts := make([]kv.Reply, len(read.Parts))
	lease := budget.From(c.deadline.Caller())
	held := lease.Held()
	for range spanningRounds {
		lookups := c.lanes.RunSpanning(&read, ofParts)
		changed, err := spanningOutcome(ofParts)
		if !changed && err == nil {
			read.Merge(replies, ofParts)
			c.r.countLookups(lookups)
			c.spanningReads.Succeeded()
			return nil
		}
		lease.Shrink(max(lease.Held()-held, 0))
		if err == coordinator.ErrNotWide {
			break
		}
		if err != nil {
			c.spanningReads.Failed()
			return err
		}
	}
	c.spanningReads.Failed()
	c.deadline.Progress()
	return coordinator.ErrNotWide
}

func (r *Router) countLookups(ofParts []kv.Lookups) {
	var total kv.Lookups
	for _, lookups := range ofParts {
		total.Add(lookups)
	}
	r.cfg.LookedUp(total)
}

// spanningOutcome interprets the replies to the parts of one round.
func spanningOutcome(replies []kv.Reply) (changed bool, err error) {
	for _, reply := range replies {
		switch {
		case reply.Kind != kv.Error:
		case reply.Code() == kv.Skipped:
			changed = true
		case !lanes.HandedBack(reply) && reply.Code().Retryable(): // The time is up.
			return changed, reply.Err()
		default: // A transaction waits for locks, and has wider limits.
			err = coordinator.ErrNotWide
		}
	}
	return changed, err
}
