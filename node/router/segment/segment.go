package segment

import (
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
	"shardkv/node/router/delivery"
)

// Op is one command on its way.
type Op struct {
	Cmd   kv.Command
	Shard shard.ID
	Reply kv.Reply
	Seg   *Segment

	// Of a write. The mutex of its queue guards them.
	State   OpState
	Blanked bool // An empty write has taken its place in a batch in doubt, so no reply is its own.
}

// OpState is where a write is. Package lanes defines the values.
type OpState uint8

// Segment is a run of a connection's commands on one shard, all reads or all writes, which may go together.
// The reads of an ordered round are one segment, even if they are on several shards.
type Segment struct {
	Call      *Call
	Shard     shard.ID // of the first command without a reply, which decides where the segment is sent
	Write     bool
	Ops       []*Op
	Submitted bool        // Only the connection uses it.
	QueuedAt  time.Time   // when it was submitted; zero once reads have failed
	Lane      int         // of submitted writes, among the lanes of their class
	Locked    atomic.Bool // It or an earlier segment of its shard was handed back, so the later ones must be too.
	Read      ReadState

	one  [1]*Op       // room for Ops, since most segments are that short
	next *Segment     // of its shard
	left atomic.Int32 // writes without an outcome
}

// ReadState is the part of a segment that only reads use.
type ReadState struct {
	ReadOnly bool    // The connection sent READONLY.
	Hot      bool    // It begins with a read of a hot key.
	Room     kv.Room // If it is not zero, the next read is large. Only whoever holds the segment uses it.

	// Of a part of a wave.SpanningRead, which is one read.
	Since   wave.Mark
	Lookups *kv.Lookups // It may be changed only inside Answer.

	// Call.mu guards these, since the connection may expire a segment that a sender holds.
	at       int  // reads answered
	gone     bool // All reads are answered.
	attempts int  // failed ones in a row
	reason   delivery.Reason
}

// Add appends a command.
func (s *Segment) Add(o *Op) {
	if s.Ops == nil {
		s.Ops = s.one[:0]
	}
	s.Ops = append(s.Ops, o)
	s.left.Add(1)
	o.Seg = s
}

// Finish gives a write its reply, and finishes its segment if no other write is left.
func (o *Op) Finish(reply kv.Reply) {
	s, c := o.Seg, o.Seg.Call
	o.Reply = reply
	if size := reply.Footprint(); size > smallWriteReply {
		c.Replies.Charge(int64(size)) // It can neither wait for memory nor be made again.
	}
	if s.left.Add(-1) == 0 {
		c.mu.Lock()
		c.finished(s)
		c.mu.Unlock()
	}
}

// Marked says whether the segment is a part of a wave.SpanningRead.
func (s *Segment) Marked() bool { return s.Read.Since != wave.Mark{} }

// Unanswered returns the reads that have no reply yet. The caller may read their commands.
func (s *Segment) Unanswered() []*Op {
	s.Call.mu.Lock()
	defer s.Call.mu.Unlock()
	return s.Ops[s.Read.at:]
}

// Answer has fill give replies to the first unanswered reads, and tell to how many. fill runs under
// the call's lock, and not at all if the segment has expired. over says that all reads are answered.
// The segment then belongs to its connection again, and must not be touched.
func (s *Segment) Answer(fill func(unanswered []*Op) int) (over bool) {
	s.Call.mu.Lock()
	defer s.Call.mu.Unlock()
	if s.Read.gone {
		return true
	}
	if n := fill(s.Ops[s.Read.at:]); n > 0 {
		s.Read.at += n
		s.Read.attempts = 0
	}
	if s.Read.at < len(s.Ops) {
		s.Shard = s.Ops[s.Read.at].Shard
		return false
	}
	s.Read.gone = true
	s.Call.finished(s)
	return true
}

// RefuseRest gives the unanswered commands a final reply. If they are writes, none may have been submitted.
func (s *Segment) RefuseRest(reply kv.Reply) {
	s.Answer(func(unanswered []*Op) int {
		for _, o := range unanswered {
			o.Reply = reply
		}
		return len(unanswered)
	})
}

// Resubmit returns reads to their connection, which submits them again.
func (s *Segment) Resubmit() {
	c := s.Call
	c.mu.Lock()
	defer c.mu.Unlock()
	if !s.Read.gone {
		c.ready = append(c.ready, s)
		wake.Poke(c.Notify)
	}
}

// NoteFailure notes why an attempt to read has failed. It returns how many have failed in a row,
// and whether the connection still waits.
func (s *Segment) NoteFailure(why delivery.Reason) (attempts int, awaited bool) {
	s.Call.mu.Lock()
	defer s.Call.mu.Unlock()
	s.QueuedAt = time.Time{}
	s.Read.attempts++
	s.Read.reason = why
	return s.Read.attempts, !s.Read.gone
}

// Expire answers the reads whose time is up, with what explain makes of their last failure.
func (s *Segment) Expire(explain func(delivery.Reason, shard.ID) delivery.Reason) {
	s.Call.mu.Lock()
	defer s.Call.mu.Unlock()
	reply := explain(s.Read.reason, s.Shard).Reply()
	for _, o := range s.Ops[s.Read.at:] {
		o.Reply = reply
	}
	s.Read.at = len(s.Ops)
	s.Read.gone = true
}
