package lanes

import (
	"context"
	"maps"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/local/budget"
	"shardkv/node/router/deadline"
	"shardkv/node/router/delivery"
	"shardkv/node/router/reads"
)

// largeWrite is the size in bytes from which a write takes turns with others.
const largeWrite = 256 << 10

// grow waits for memory within the time of the pipeline.
func (c *Conn) grow(l *budget.Lease, bytes int64) error {
	if l.TryGrow(bytes) {
		return nil
	}
	ctx := c.deadline.Context()
	defer c.deadline.Resume(ctx)
	return l.Grow(ctx, bytes)
}

// admitWrites takes memory for the writes of a round, and a turn for the large ones, until its end.
func (c *Conn) admitWrites(r *roundState, cmds []kv.Command, shards []shard.ID, opt Options) error {
	bytes := 0
	var large map[shard.GID]int
	for i := range cmds {
		if !cmds[i].IsWrite() || opt.Admitted {
			continue
		}
		r.lastWrite = shards[i]
		size := cmds[i].Size()
		bytes += size + commandOverhead
		if size < largeWrite {
			continue
		}
		if large == nil {
			large = map[shard.GID]int{}
		}
		large[c.set.dispatcher.Serving(shards[i])] += size
	}
	if large == nil && c.writes.TryGrow(int64(bytes)) {
		return nil
	}
	// The client is simply left waiting while writes to its group get done, or many others do.
	const many = 8
	timed, own := c.deadline.Context(), c.set.plainOutbox(c.set.dispatcher.Serving(r.lastWrite))
	ctx := deadline.WhileAdvancing(timed, func() uint64 { return own.written.Load() + c.set.written.Load()/many })
	err := c.enterWindows(ctx, r, large)
	if err == nil {
		err = c.writes.Grow(ctx, int64(bytes))
	}
	c.deadline.Resume(timed)
	r.call.Until = c.deadline.At()
	return err
}

// enterWindows goes by the groups' numbers, so that two rounds do not wait for each other.
// A group without a leader has no turns: its writes fail for that reason.
func (c *Conn) enterWindows(ctx context.Context, r *roundState, large map[shard.GID]int) error {
	r.windows = map[shard.GID]int{}
	for _, gid := range slices.Sorted(maps.Keys(large)) {
		if gid == 0 || c.set.dispatcher.Leaderless(gid) {
			continue
		}
		if !c.set.writeOutbox(gid, r.class).large.Enter(ctx, large[gid]) {
			return delivery.Reason{Cause: delivery.Overloaded, Group: gid}.Err()
		}
		r.windows[gid] = large[gid]
	}
	return nil
}

func (c *Conn) leaveWindows(r *roundState) {
	for gid, bytes := range r.windows {
		c.set.writeOutbox(gid, r.class).large.Leave(bytes)
	}
	r.windows = nil
}

// readLarge sends the large reads that were resubmitted, one at a time. What is set aside
// lasts until the round ends, so a read that needs yet more room keeps its age.
func (c *Conn) readLarge(r *roundState) {
	if len(r.large) > 0 {
		c.writes.Release() // the holder of a later pool must not wait for an earlier one
	}
	for _, s := range r.large {
		if c.deadline.Expired() {
			break
		}
		advanced := len(s.Unanswered()) < len(s.Ops)
		if advanced && time.Until(r.call.Until) < c.set.cfg.Timeout/2 { // they advance, so they get a new timeout
			s.Locked.Store(true)
			s.RefuseRest(kv.SkippedReply)
			continue
		}
		if more := reads.Reserve(s) - r.spare; more > 0 {
			if err := c.grow(r.call.Replies, more); err != nil {
				s.RefuseRest(kv.ErrorOf(err).Reply())
				continue
			}
			r.spare += more
		}
		r.spare -= c.set.reads.SendAlone(s, c.floor)
	}
	r.large = nil
}
