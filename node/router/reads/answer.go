package reads

import (
	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/node/router/delivery"
	"shardkv/node/router/segment"
)

// taken hands the replies of a message out.
func (o *outbox) taken(m *message, replies []group.ReadReply, way WayLabel) {
	o.set.cfg.Metrics.Read(way, executed(replies))
	m.answered = true
	if len(replies) < len(m.reads) {
		defer o.set.waves.hurry() // The answer was full, so more clients would save no call.
	}
	for i, p := range replies {
		if p.Code == machine.OK {
			o.set.dispatcher.Learn(m.reads[i].Shard, p.Code, o.gid, 0)
		}
	}
	for i, s := range m.segs {
		refusal, over := o.set.answer(m, i, replies)
		if !over {
			if refusal.Code != machine.OK {
				o.set.dispatcher.Learn(s.Shard, refusal.Code, o.gid, refusal.Ask)
			}
			o.goOnReading(s, refusal.Code, m.revisits())
		}
	}
}

func executed(replies []group.ReadReply) (n int) {
	for _, p := range replies {
		if p.Code == machine.OK {
			n++
		}
	}
	return n
}

// answer gives replies to the next reads of a message's segment i, up to the first read that was
// refused, and returns the reply of that one. over is that of Segment.Answer.
func (set *Set) answer(m *message, i int, replies []group.ReadReply) (refusal group.ReadReply, over bool) {
	s := m.segs[i]
	over = s.Answer(func(unanswered []*segment.Op) (n int) {
		for _, p := range m.part(i, replies) {
			if !m.accept(s, p) {
				break
			}
			if p.Code != machine.OK {
				refusal = p
				break
			}
			o := unanswered[n]
			if s.Marked() {
				own := m.answer.Lookups[m.from[i]]
				s.Read.Lookups.Add(kv.Lookups{Hits: own.Hits, Misses: own.Misses, DB: o.Cmd.DB})
			}
			o.Reply = p.Reply
			n++
			if set.cfg.Rereads(o.Cmd, p.Reply) {
				skip(s, unanswered[n:])
				return len(unanswered)
			}
		}
		return n
	})
	return refusal, over
}

// skip hands the last reads of a segment back unexecuted, and with them the later segments of its shard.
func skip(s *segment.Segment, rest []*segment.Op) {
	s.Locked.Store(true)
	for _, o := range rest {
		o.Reply = kv.SkippedReply
	}
}

// goOnReading decides what becomes of the reads of a segment that have no reply yet, by
// the code of the one that was refused: they are tried again later, get a final reply, or
// go into an outbox at once. A sender is started for their queue, unless it is the one that the
// caller revisits anyway.
func (o *outbox) goOnReading(s *segment.Segment, code machine.Code, revisited *Queue) {
	if code == machine.Expired && s.Marked() {
		s.RefuseRest(kv.SkippedReply)
		return
	}
	if code != machine.OK {
		if why := delivery.ReasonOf(code, o.gid, s.Shard); why.Cause == delivery.Misrouted || why.Cause == delivery.Locked {
			s.Locked.Store(why.Cause == delivery.Locked)
			s.RefuseRest(why.Reply())
		} else {
			o.set.pause(s, why)
		}
		return
	}
	if to := o.set.Reroute(s); to != nil && to != revisited {
		to.Kick()
	}
}

// pause has reads tried again later.
func (set *Set) pause(s *segment.Segment, why delivery.Reason) {
	if attempts, awaited := s.NoteFailure(why); awaited {
		set.dispatcher.Retry(paused{set, s}, attempts)
	}
}

// paused is reads between two attempts.
type paused struct {
	set *Set
	seg *segment.Segment
}

// Route implements delivery.Item.
func (p paused) Route() delivery.Kicker {
	if q := p.set.Reroute(p.seg); q != nil {
		return q
	}
	return nil
}
