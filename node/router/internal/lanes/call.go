package lanes

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
	"shardkv/node/internal/budget"
	"shardkv/node/router/internal/delivery"
)

// opState is where a write is; its queue's mutex guards it.
type opState uint8

const (
	waiting   opState = iota // in no attempt
	flying                   // in a batch that is on its way or in doubt
	done                     // answered
	abandoned                // answered -TIMEOUT while in a batch
)

// op is one command on its way.
type op struct {
	cmd     kv.Command
	reply   kv.Reply
	seg     *segment
	state   opState
	hot     bool // it reads a hot key
	blanked bool // an empty write has taken its place in a batch in doubt, so no reply is its own
}

// late says whether a write is no longer worth a message, because its deadline is before cutoff or
// its client has hung up.
func (o *op) late(cutoff time.Time) bool {
	return !o.seg.call.until.After(cutoff) || o.seg.call.caller.Err() != nil
}

// segment is a run of a connection's commands on one shard, all reads or all
// writes: they may go together. The next segment of the shard waits for it.
type segment struct {
	call  *call
	shard shard.ID
	write bool
	ops   []*op
	one   [1]*op // room for ops: most segments are that short
	next  *segment

	queue     *queue       // of a write that was submitted
	left      atomic.Int32 // writes without an outcome
	locked    atomic.Bool  // it or an earlier segment of its shard met a lock; see handback.go
	submitted bool         // the connection's own

	read readState
}

// readState is the part of a segment that only reads use. call.mu guards it.
type readState struct {
	at       int // reads answered
	gone     bool
	room     kv.Room // not zero: the next read is large, and is for the connection to send
	readOnly bool    // goes to this node's replica, if there is one
	hot      bool    // begins with a read of a hot key
	attempts int
	reason   delivery.Reason

	// Of a part of a wave.SpanningRead, which is one read.
	since   wave.Mark
	lookups *kv.Lookups // of all parts
}

func (s *segment) add(o *op) {
	if s.ops == nil {
		s.ops = s.one[:0]
	}
	s.ops = append(s.ops, o)
	s.left.Add(1)
	o.seg = s
}

// call is one round of a pipeline on its way.
type call struct {
	set     *Set
	until   time.Time       // its deadline
	caller  context.Context // ends when its client hangs up
	replies *budget.Lease   // of the connection

	mu     sync.Mutex
	left   int           // segments not finished
	ready  []*segment    // segments whose turn has come
	notify chan struct{} // of the Conn
}

// finished takes note of a segment that has all its replies.
func (c *call) finished(s *segment) {
	c.mu.Lock()
	c.finishedLocked(s)
	c.mu.Unlock()
}

func (c *call) finishedLocked(s *segment) {
	c.left--
	if s.next != nil {
		s.next.locked.Store(s.locked.Load())
		c.ready = append(c.ready, s.next)
	}
	if s.next != nil || c.left == 0 {
		wake.Poke(c.notify)
	}
}

// take returns the segments whose turn has come and the number not finished.
func (c *call) take(ready []*segment) ([]*segment, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ready = append(ready, c.ready...)
	c.ready = c.ready[:0]
	return ready, c.left
}
