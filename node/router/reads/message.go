package reads

import (
	"sync"
	"time"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/transport"
	"shardkv/internal/wave"
	"shardkv/node/router/segment"
)

// message is what one call of Sender.Read carries.
type message struct {
	route    Route
	segs     []*segment.Segment
	reads    []group.Read
	from     []int // where the reads of each segment begin
	bytes    int
	queuedAt time.Time // see delivery.Message
	source   *Queue    // nil if its reads have waited in none
	by       segment.Sender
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

var messagePool = sync.Pool{New: func() any { return new(message) }}

func (m *message) recycle() {
	clear(m.segs)
	clear(m.reads)
	request := wave.Request{Since: m.request.Since[:0], TermsOf: m.request.TermsOf[:0]}
	*m = message{segs: m.segs[:0], reads: m.reads[:0], from: m.from[:0], request: request, termsTo: m.termsTo[:0]}
	messagePool.Put(m)
}

// fill takes reads from the message's segments, in order, up to the first that does
// not fit: no small read overtakes a large one. It returns the segments of which it
// has taken nothing.
func (m *message) fill() (rest []*segment.Segment) {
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
func (m *message) add(s *segment.Segment) bool {
	m.queuedAt = transport.Earlier(m.queuedAt, s.QueuedAt)
	for _, p := range s.Unanswered() {
		size := p.Cmd.Size()
		if len(m.reads) > 0 && (m.reserved != 0 || len(m.reads) == segment.MaxBatchCommands || m.bytes+size > segment.MaxBatchBytes) {
			return false
		}
		if s.Marked() {
			m.request.SetMark(len(m.reads), s.Read.Since)
		}
		m.reads = append(m.reads, group.Read{Shard: p.Shard, Command: p.Cmd})
		m.reads[len(m.reads)-1].Command.Room = m.room()
		m.bytes += size
	}
	return true
}

// part returns the replies to the reads of a segment, if there are that many.
func (m *message) part(i int, replies []group.ReadReply) []group.ReadReply {
	to := len(m.reads)
	if i+1 < len(m.segs) {
		to = m.from[i+1]
	}
	return replies[min(m.from[i], len(replies)):min(to, len(replies))]
}

// revisits returns the queue that the message's sender will look at again, or nil. In a wave even
// a client does so, and starts a worker if more has come.
func (m *message) revisits() *Queue {
	q := m.source
	if q != nil && (q.InWave() || q.route == toOwnReplica && m.by == segment.Worker) {
		return q
	}
	return nil
}
