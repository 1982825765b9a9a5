package lanes

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/internal/budget"
	"shardkv/node/internal/deadline"
	"shardkv/node/router/internal/delivery"
)

// Reads share messages only while they are small. One that turns out to be large, or whose
// reply finds no memory, goes back to its connection. That sets memory aside, waiting if it
// must, and sends the read alone. So large reads never stand in line before small ones.

// Sizes in bytes.
const (
	smallWriteReply = 1 << 10   // up to which a write's reply is not counted
	largeWrite      = 256 << 10 // from which a write takes turns with others
)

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
	r.call.until = c.deadline.At()
	return err
}

// enterWindows goes by the groups' numbers, so that two rounds do not wait for each other.
// A group without a leader has no turns: its writes fail for that reason.
func (c *Conn) enterWindows(ctx context.Context, r *roundState, large map[shard.GID]int) error {
	r.windows = map[shard.GID]int{}
	for _, gid := range slices.Sorted(maps.Keys(large)) {
		if leader, _ := c.set.cfg.Table.Leader(gid); gid == 0 || leader == "" {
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

// keep counts the reply to a write, which can neither wait nor be made again.
func (c *call) keep(p kv.Reply) {
	if size := p.Footprint(); size > smallWriteReply {
		c.replies.Charge(int64(size))
	}
}

func (m *readMessage) room() kv.Room { return cmp.Or(m.reserved, kv.SmallRoom) }

// accept takes memory for a reply. If the read is large instead, it notes the room that it
// needs and returns false. The caller holds call.mu.
func (s *segment) accept(m *readMessage, p group.ReadReply) bool {
	size := int64(p.Reply.Footprint())
	switch {
	case p.Code == machine.Throttled:
		s.read.room = m.room().Next()
	case p.Code != machine.OK:
	case m.reserved != 0 && size > int64(m.reserved): // a replica of an older release knows no rooms
		s.call.replies.Charge(size)
	case m.reserved != 0:
		m.used = size
	case !s.call.replies.TryGrow(size):
		s.read.room = kv.RoomFor(int(size))
	}
	return s.read.room == 0
}

// resubmit returns a segment to its connection, to be submitted again.
func (s *segment) resubmit() {
	c := s.call
	c.mu.Lock()
	defer c.mu.Unlock()
	if !s.read.gone {
		c.ready = append(c.ready, s)
		wake.Poke(c.notify)
	}
}

// readLarge sends the large reads that were handed back, one at a time. What is set aside
// lasts until the round ends, so a read that needs yet more room keeps its age.
func (c *Conn) readLarge(r *roundState) {
	if len(r.large) > 0 {
		c.writes.Release() // the holder of a later pool must not wait for an earlier one
	}
	for _, s := range r.large {
		if c.deadline.Expired() {
			break
		}
		if s.read.at > 0 && time.Until(r.call.until) < c.set.cfg.Timeout/2 { // they advance, so they get a new timeout
			s.locked.Store(true)
			s.refuseRest(kv.SkippedReply)
			continue
		}
		if more := s.reserve() - r.spare; more > 0 {
			if err := c.grow(r.call.replies, more); err != nil {
				s.refuseRest(kv.ErrorOf(err).Reply())
				continue
			}
			r.spare += more
		}
		r.spare -= c.set.SendAlone(s, c.floor)
	}
	r.large = nil
}

// reserve returns the bytes to set aside for the segment's next read.
func (s *segment) reserve() int64 {
	if !s.ops[s.read.at].cmd.Op.Spec().OnCollections() { // strings
		return int64(s.read.room)
	}
	return int64(s.read.room.Reserve())
}

// SendAlone sends a segment's next read, which is large, in the goroutine of its connection. The caller
// has set Reserve bytes aside, and is told how many of them the reply has used. floor is that of ReadStale.
func (set *Set) SendAlone(s *segment, floor time.Time) (used int64) {
	m := &readMessage{segs: []*segment{s}, by: sender{Until: s.call.until}, reserved: s.read.room}
	s.read.room = 0
	m.fill()
	route, o := set.choose(s, true)
	if route == Unconfirmed {
		if replies, ok := set.askStale(o.gid, m, floor); ok {
			o.taken(m, replies, Stale)
			return m.used
		}
		route, o = set.choose(s, false)
	}
	if o.gid == 0 {
		set.pauseRead(s, delivery.Reason{Cause: delivery.NoOwner, Shard: s.shard})
		return 0
	}
	m.route = route
	o.sendMessage(m)
	return m.used
}
