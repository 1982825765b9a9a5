package reads

import (
	"cmp"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/node/router/delivery"
	"shardkv/node/router/segment"
)

// Reads share messages only while they are small. One that turns out to be large, or whose
// reply finds no memory, goes back to its connection. That sets memory aside, waiting if it
// must, and sends the read alone. So large reads never stand in line before small ones.

// SendAlone sends a segment's next read, which is large, in the goroutine of its connection. The caller
// has set Reserve bytes aside, and is told how many of them the reply has used. floor is that of ReadStale.
func (set *Set) SendAlone(s *segment.Segment, floor time.Time) (used int64) {
	m := &message{segs: []*segment.Segment{s}, by: segment.Sender{Until: s.Call.Until}, reserved: s.Read.Room}
	s.Read.Room = 0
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
		set.pause(s, delivery.Reason{Cause: delivery.NoOwner, Shard: s.Shard})
		return 0
	}
	m.route = route
	o.sendMessage(m)
	return m.used
}

// Reserve returns the bytes to set aside for a segment's next read.
func Reserve(s *segment.Segment) int64 {
	if !s.Unanswered()[0].Cmd.Op.Spec().OnCollections() { // strings
		return int64(s.Read.Room)
	}
	return int64(s.Read.Room.Reserve())
}

func (m *message) room() kv.Room { return cmp.Or(m.reserved, kv.SmallRoom) }

// accept takes memory for a reply. If the read is large instead, it notes the room that it
// needs and returns false.
func (m *message) accept(s *segment.Segment, p group.ReadReply) bool {
	size := int64(p.Reply.Footprint())
	switch {
	case p.Code == machine.Throttled:
		s.Read.Room = m.room().Next()
	case p.Code != machine.OK:
	case m.reserved != 0 && size > int64(m.reserved): // It is here already, so it must be counted.
		s.Call.Replies.Charge(size)
	case m.reserved != 0:
		m.used = size
	case !s.Call.Replies.TryGrow(size):
		s.Read.Room = kv.RoomFor(int(size))
	}
	return s.Read.Room == 0
}
