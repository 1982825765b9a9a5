package lanes

import (
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/local/budget"
	"shardkv/node/router/deadline"
	"shardkv/node/router/reads"
)

// LargeWrite is the size in bytes from which the writes of a request are costly to send again.
const LargeWrite = 256 << 10

// grow waits for memory within the time of the pipeline.
func (c *Conn) grow(l *budget.Lease, bytes int64) error {
	if l.TryGrow(bytes) {
		return nil
	}
	ctx := c.deadline.Context()
	defer c.deadline.Resume(ctx)
	return l.Grow(ctx, bytes)
}

// TakeMemory takes memory for the writes of the next round, until its end. The client is simply left
// waiting while writes to the group of home get done, or many others do. If they get none, that round refuses its writes.
func (c *Conn) TakeMemory(bytes int, home shard.ID, o budget.Observer) {
	c.home = home
	if bytes < LargeWrite && c.writes.TryGrow(int64(bytes)) { // A large one must not go ahead of its like.
		return
	}
	const many = 8
	c.writes.Observe(o)
	own := c.set.plainOutbox(c.set.dispatcher.Serving(home))
	timed := c.deadline.Context()
	defer c.deadline.Resume(timed)
	ctx := deadline.WhileAdvancing(timed, func() uint64 { return own.written.Load() + c.set.written.Load()/many })
	c.noMemory = c.writes.Grow(ctx, int64(bytes))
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
