package lanes

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
	"shardkv/node/router/internal/delivery"
)

// readMessage is what one call of Sender.Read carries.
type readMessage struct {
	route    Route
	segs     []*segment
	reads    []group.Read
	from     []int // where the reads of each segment begin
	bytes    int
	source   *readQueue // nil if its reads have waited in none
	by       sender
	answered bool
	reserved kv.Room // not zero: it is one large read, for which that much memory is set aside
	used     int64   // of that, by its reply

	// Of a message in a wave.
	request   wave.Request
	answer    wave.Answer
	leader    string                // the node that it will probably visit
	witnesses chan wave.Witness     // of its own group, from other messages
	termsTo   []chan<- wave.Witness // for each of request.TermsOf
}

var readMessages = sync.Pool{New: func() any { return new(readMessage) }}

func (m *readMessage) recycle() {
	clear(m.segs)
	clear(m.reads)
	request := wave.Request{Since: m.request.Since[:0], TermsOf: m.request.TermsOf[:0]}
	*m = readMessage{segs: m.segs[:0], reads: m.reads[:0], from: m.from[:0], request: request, termsTo: m.termsTo[:0]}
	readMessages.Put(m)
}

// pauseRead has reads tried again later.
func (set *Set) pauseRead(s *segment, why delivery.Reason) {
	s.call.mu.Lock()
	s.read.attempts++
	s.read.reason = why
	attempts, gone := s.read.attempts, s.read.gone
	s.call.mu.Unlock()
	if gone {
		return
	}
	set.dispatcher.Retry(s, attempts)
}

// Route implements delivery.Item.
func (s *segment) Route() delivery.Kicker {
	if q := s.call.set.Reroute(s); q != nil {
		return q
	}
	return nil
}

// dropRead answers the reads whose time is up.
func (set *Set) dropRead(s *segment) {
	s.call.mu.Lock()
	defer s.call.mu.Unlock()
	reply := set.dispatcher.Explain(s.read.reason, s.shard).Reply()
	for _, o := range s.ops[s.read.at:] {
		o.reply = reply
	}
	s.read.at, s.read.gone = len(s.ops), true
}

// sendNext sends one message. It returns false if there was none, which ends the caller's flight.
func (q *readQueue) sendNext(by sender) bool {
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
func (q *readQueue) take() *readMessage {
	o := q.outbox
	m := readMessages.Get().(*readMessage)
	m.source = q
	for len(m.reads) == 0 {
		clear(m.segs)
		m.segs = q.waiting.Take(m.segs[:0], MaxBatchCommands)
		if len(m.segs) == 0 {
			m.recycle()
			return nil
		}
		m.segs = o.set.skipLate(m.segs, q.waiting.Cutoff(o.set.cfg.Timeout))
		if rest := m.fill(); len(rest) > 0 || len(m.reads) == MaxBatchCommands {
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
func (q *readQueue) send(m *readMessage) {
	flight := q.waiting.Depart(m.bytes)
	q.outbox.sendMessage(m)
	q.waiting.Arrive(flight, m.answered)
	m.recycle()
}

// sendMessage sends a message on its route.
func (o *readOutbox) sendMessage(m *readMessage) {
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
func (set *Set) skipLate(segs []*segment, cutoff time.Time) []*segment {
	return slices.DeleteFunc(segs, func(s *segment) bool {
		late := s.call.until.Before(cutoff)
		if late {
			set.pauseRead(s, delivery.Reason{})
		}
		return late
	})
}

// fill takes reads from the message's segments, in order, up to the first that does
// not fit: no small read overtakes a large one. It returns the segments of which it
// has taken nothing.
func (m *readMessage) fill() (rest []*segment) {
	m.from = m.from[:0]
	for i, s := range m.segs {
		from := len(m.reads)
		m.from = append(m.from, from)
		if m.add(s) {
			continue
		}
		if len(m.reads) > from {
			i++
		}
		m.segs, rest = m.segs[:i], m.segs[i:]
		break
	}
	return rest
}

// add takes the unanswered reads of a segment; false if not all of them fit.
func (m *readMessage) add(s *segment) bool {
	s.call.mu.Lock()
	defer s.call.mu.Unlock()
	for _, p := range s.ops[s.read.at:] {
		size := p.cmd.Size()
		if len(m.reads) > 0 && (m.reserved != 0 || len(m.reads) == MaxBatchCommands || m.bytes+size > MaxBatchBytes) {
			return false
		}
		if s.marked() {
			m.request.SetMark(len(m.reads), s.read.since)
		}
		m.reads = append(m.reads, group.Read{Shard: s.shard, Command: p.cmd})
		m.reads[len(m.reads)-1].Command.Room = m.room()
		m.bytes += size
	}
	return true
}

// part returns the replies to the reads of a segment, if there are that many.
func (m *readMessage) part(i int, replies []group.ReadReply) []group.ReadReply {
	to := len(m.reads)
	if i+1 < len(m.segs) {
		to = m.from[i+1]
	}
	return replies[min(m.from[i], len(replies)):min(to, len(replies))]
}

func executed(replies []group.ReadReply) (n int) {
	for _, p := range replies {
		if p.Code == machine.OK {
			n++
		}
	}
	return n
}

// readLeader has the group's leader execute a message.
func (o *readOutbox) readLeader(m *readMessage) {
	set, way := o.set, Forwarded
	replies, failure := delivery.Call(set.dispatcher, delivery.Message{Group: o.gid, Len: len(m.reads), Until: m.by.Until},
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
		s.read.room = m.reserved // a large read does not start over among the small ones
		set.pauseRead(s, failure.Why)
	}
}

// taken hands the replies of a message out.
func (o *readOutbox) taken(m *readMessage, replies []group.ReadReply, way Way) {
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
		refusal, over := s.answered(m, i, replies)
		if !over {
			if refusal.Code != machine.OK {
				o.set.dispatcher.Learn(s.shard, refusal.Code, o.gid, refusal.Ask)
			}
			o.goOnReading(s, refusal.Code, m.revisits())
		}
	}
}

// revisits returns the queue that the message's sender will look at again, or nil. In a wave even
// a client does so, and starts a worker if more has come.
func (m *readMessage) revisits() *readQueue {
	q := m.source
	if q != nil && (q.InWave() || q.route == toOwnReplica && m.by == worker) {
		return q
	}
	return nil
}

// answered gives replies to the next reads of a message's segment i, up to the first read that was
// refused, and returns the reply of that one. over says that all reads are answered: the
// segment then belongs to its connection again and must not be touched.
func (s *segment) answered(m *readMessage, i int, replies []group.ReadReply) (refusal group.ReadReply, over bool) {
	s.call.mu.Lock()
	defer s.call.mu.Unlock()
	if s.read.gone {
		return refusal, true
	}
	for _, p := range m.part(i, replies) {
		if !s.accept(m, p) {
			return refusal, false
		} else if p.Code != machine.OK {
			return p, false
		}
		if s.marked() {
			own := m.answer.Lookups[m.from[i]]
			s.read.lookups.Add(kv.Lookups{Hits: own.Hits, Misses: own.Misses, DB: s.ops[s.read.at].cmd.DB})
		}
		s.ops[s.read.at].reply = p.Reply
		s.read.at++
		s.read.attempts = 0
		if s.call.set.cfg.Rereads(s.ops[s.read.at-1].cmd, p.Reply) {
			s.skipRest()
			break
		}
	}
	if s.read.at < len(s.ops) {
		return refusal, false
	}
	s.read.gone = true
	s.call.finishedLocked(s)
	return refusal, true
}

// over says whether all reads of a segment are answered.
func (s *segment) over() bool {
	s.call.mu.Lock()
	defer s.call.mu.Unlock()
	return s.read.gone
}

// goOnReading decides what becomes of the reads of a segment that have no reply yet, by
// the code of the one that was refused: they are tried again later, get a final reply, or
// go into an outbox at once. A sender is started for their queue, unless it is the one that the
// caller revisits anyway.
func (o *readOutbox) goOnReading(s *segment, code machine.Code, revisited *readQueue) {
	if code == machine.Expired && s.marked() {
		s.refuseRest(kv.SkippedReply)
		return
	}
	if code != machine.OK {
		if why := delivery.ReasonOf(code, o.gid, s.shard); why.Cause == delivery.Misrouted || why.Cause == delivery.Locked {
			s.locked.Store(why.Cause == delivery.Locked)
			s.refuseRest(why.Reply())
		} else {
			o.set.pauseRead(s, why)
		}
		return
	}
	if to := o.set.Reroute(s); to != nil && to != revisited {
		to.Kick()
	}
}

// refuseRest gives the unanswered commands of a segment a final reply. If they are writes, none may have left.
func (s *segment) refuseRest(p kv.Reply) {
	s.call.mu.Lock()
	defer s.call.mu.Unlock()
	if s.read.gone {
		return
	}
	for _, o := range s.ops[s.read.at:] {
		o.reply = p
	}
	s.read.at, s.read.gone = len(s.ops), true
	s.call.finishedLocked(s)
}
