package router

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wake"
	"shardkv/node/internal/budget"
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

// admitWrites takes memory for the writes of a stretch, and a turn for the large ones, until its end.
func (c *Conn) admitWrites(w *work, cmds []kv.Command, shards []shard.ID, opt mode) error {
	bytes := 0
	var large map[shard.GID]int
	for i := range cmds {
		if !cmds[i].IsWrite() || opt.parts {
			continue
		}
		size := cmds[i].Size()
		if bytes += size + commandOverhead; size < largeWrite {
			continue
		}
		if large == nil {
			large = map[shard.GID]int{}
		}
		large[c.r.dispatcher.Serving(shards[i])] += size
	}
	if large != nil {
		if err := c.enterWindows(w, large); err != nil {
			return err
		}
	}
	return c.grow(c.writes, int64(bytes))
}

// enterWindows goes by the groups' numbers, so that two stretches do not wait for each other.
// A group without a leader has no turns: its writes fail for that reason.
func (c *Conn) enterWindows(w *work, large map[shard.GID]int) error {
	ctx := c.deadline.Context()
	defer c.deadline.Resume(ctx)
	w.windows = map[shard.GID]int{}
	for _, gid := range slices.Sorted(maps.Keys(large)) {
		if leader, _ := c.r.cfg.Table.Leader(gid); gid == 0 || leader == "" {
			continue
		}
		if !c.r.outbox(gid).large.Enter(ctx, large[gid]) {
			return delivery.Reason{Cause: delivery.Overloaded, Group: gid}.Err()
		}
		w.windows[gid] = large[gid]
	}
	return nil
}

func (c *Conn) leaveWindows(w *work) {
	for gid, bytes := range w.windows {
		c.r.outbox(gid).large.Leave(bytes)
	}
	w.windows = nil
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
		s.room = m.room().Next()
	case p.Code != machine.OK:
	case m.reserved != 0 && size > int64(m.reserved): // a replica of an older release knows no rooms
		s.call.replies.Charge(size)
	case m.reserved != 0:
		m.used = size
	case !s.call.replies.TryGrow(size):
		s.room = kv.RoomFor(int(size))
	}
	return s.room == 0
}

// handBack returns a segment to its connection, to be submitted again.
func (c *call) handBack(s *segment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !s.gone {
		c.ready = append(c.ready, s)
		wake.Poke(c.notify)
	}
}

// readLarge sends the large reads that were handed back, one at a time. What is set aside
// lasts until the stretch ends, so a read that needs yet more room keeps its age.
func (c *Conn) readLarge(w *work) {
	if len(w.large) > 0 {
		c.writes.Release() // the holder of a later pool must not wait for an earlier one
	}
	for _, s := range w.large {
		if c.deadline.Expired() {
			break
		}
		if s.at > 0 && time.Until(w.call.until) < c.r.cfg.Timeout/2 { // they advance, so they get a new timeout
			s.locked.Store(true)
			c.r.refuseRead(s, kv.SkippedReply)
			continue
		}
		if more := s.reserve() - w.spare; more > 0 {
			if err := c.grow(w.call.replies, more); err != nil {
				c.r.refuseRead(s, kv.ErrorOf(err).Reply())
				continue
			}
			w.spare += more
		}
		m := &readMessage{segs: []*segment{s}, until: w.call.until, reserved: s.room}
		s.room = 0
		m.fill()
		c.sendAlone(m, s)
		w.spare -= m.used
	}
	w.large = nil
}

// reserve returns the bytes to set aside for the segment's next read.
func (s *segment) reserve() int64 {
	if s.ops[s.at].cmd.Op.Spec().Run == nil { // strings
		return int64(s.room)
	}
	return int64(s.room.Reserve())
}

func (c *Conn) sendAlone(m *readMessage, s *segment) {
	cfg, gid := &c.r.cfg, c.r.dispatcher.Serving(s.shard)
	if gid == 0 {
		c.r.pauseRead(s, delivery.Reason{Cause: delivery.NoOwner, Shard: s.shard})
		return
	}
	o := c.r.outbox(gid)
	if s.readOnly && cfg.MaxStaleness > 0 && cfg.Table.Hosts(gid) {
		if replies, age, ok := cfg.Sender.ReadStale(gid, m.reads, cfg.MaxStaleness, c.floor); ok && len(replies) == 1 {
			cfg.Metrics.Stale(age)
			o.taken(m, replies, Stale, reading, false)
			return
		}
	}
	o.sendMessage(m, o.readKind(s), false)
}
