package reads

import (
	"context"
	"runtime"
	"slices"
	"time"

	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
	"shardkv/node/router/overload"
	"shardkv/node/router/segment"
)

// sendNext sends one message. It returns false if there was none, which ends the caller's flight.
func (q *Queue) sendNext(by segment.Sender) bool {
	runtime.Gosched() // Clients whose commands have arrived go first, and so cost no message of their own.
	m := q.take()
	if m == nil {
		return false
	}
	m.by = by
	q.send(m)
	return true
}

// take fills a message. If it returns nil, the caller's flight has ended.
func (q *Queue) take() *message {
	o := q.outbox
	m := messagePool.Get().(*message)
	m.source = q
	for len(m.reads) == 0 {
		clear(m.segs)
		m.segs = q.waiting.Take(m.segs[:0], segment.MaxBatchCommands)
		if len(m.segs) == 0 {
			m.recycle()
			return nil
		}
		m.segs = o.set.skipLate(m.segs, q.waiting.Cutoff(o.set.cfg.Timeout))
		if rest := m.fill(); len(rest) > 0 || len(m.reads) == segment.MaxBatchCommands {
			q.waiting.PutBack(rest)
			clear(rest) // recycle does not reach it
			o.set.waves.hurry()
			q.Kick() // what had no room does not wait for the answer
		}
	}
	m.route = q.route
	if q.InWave() { // One marked read takes the whole message to the leader.
		m.route = chooseRoute(&o.set.cfg, readFlags{inWave: true, marked: len(m.request.Since) > 0}, o)
	}
	return m
}

// send sends a message that take has filled.
func (q *Queue) send(m *message) {
	flight := q.waiting.Depart(m.bytes)
	q.outbox.sendMessage(m)
	q.waiting.Arrive(flight, m.answered)
	m.recycle()
}

// sendMessage sends a message on its route.
func (o *outbox) sendMessage(m *message) {
	switch m.route {
	case toOwnReplica:
		o.readOwn(m)
	case toAnyReplica:
		o.readBalanced(m, LeastOutstanding)
	case toBalanced:
		o.readBalanced(m, o.set.cfg.Balance)
	default:
		o.readLeader(m)
	}
}

// skipLate leaves out the segments whose deadline is before cutoff, and has them tried later.
func (set *Set) skipLate(segs []*segment.Segment, cutoff time.Time) []*segment.Segment {
	return slices.DeleteFunc(segs, func(s *segment.Segment) bool {
		late := s.Call.Until.Before(cutoff)
		if late {
			set.pause(s, delivery.Reason{})
		}
		return late
	})
}

// readLeader has the group's leader execute a message.
func (o *outbox) readLeader(m *message) {
	set, way := o.set, Forwarded
	call := delivery.Message{Group: o.gid, Len: len(m.reads), Until: m.by.Until, Class: overload.Reads, QueuedAt: m.queuedAt}
	replies, failure := delivery.Call(set.dispatcher, call,
		func(i int) shard.ID { return m.reads[i].Shard },
		func(ctx context.Context, node string) ([]group.ReadReply, error) {
			if node == set.cfg.Self {
				way = AtLeader
			}
			return o.askLeader(ctx, node, m)
		})
	if failure == nil {
		o.taken(m, replies, way)
		return
	}
	for _, s := range m.segs {
		s.Read.Room = m.reserved // a large read does not start over among the small ones
		set.pause(s, failure.Why)
	}
}
