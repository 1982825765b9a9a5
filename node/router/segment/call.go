// Package segment keeps the commands of a round in order. It is what reads and writes have in common.
//
// A Call is one round of a connection's pipeline. Its commands on one shard are cut into segments,
// each of which has only reads or only writes. SET a 1, SET a 2, GET a, SET a 3 makes three of them.
// A segment's turn comes when the one before it has all its replies, and different shards do not
// wait for each other. So a connection has at most one segment under way on each shard, and packages
// lanes and reads may send, repeat and reorder segments as they like.
//
// The connection owns a segment until it submits it, and again once the segment is finished or resubmitted.
// It reuses the memory as soon as the last one is finished. Whoever gives a segment its last reply
// must therefore not touch it again. If the round's time ends first, its memory is never reused,
// because a message may still point to it.
package segment

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/node/local/budget"
)

const (
	// MaxBatchCommands and MaxBatchBytes bound a batch, and a message of several batches or reads,
	// by its commands and their weight. One larger command travels alone.
	MaxBatchCommands = 256
	MaxBatchBytes    = 1 << 20

	smallWriteReply = 1 << 10 // bytes up to which a write's reply is not counted
)

// Call is one round of a pipeline on its way. It can be used again when all its segments are finished.
type Call struct {
	Until   time.Time       // its deadline
	Caller  context.Context // ends when its client hangs up
	Replies *budget.Lease   // of the connection
	Notify  chan struct{}   // is poked when Take has news

	mu    sync.Mutex
	left  int        // segments not finished
	ready []*Segment // segments whose turn has come
}

// Add makes s a part of the call, behind the last segment of its shard. If that is nil, it is
// the turn of s at once. All segments must be added before the first is submitted.
func (c *Call) Add(s, last *Segment) {
	s.Call = c
	c.left++
	if last != nil {
		last.next = s
	}
}

// Take appends the segments whose turn has come to ready, and returns the number not finished.
func (c *Call) Take(ready []*Segment) ([]*Segment, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ready = append(ready, c.ready...)
	c.ready = c.ready[:0]
	return ready, c.left
}

// finished takes note of a segment that has all its replies. The caller holds c.mu.
func (c *Call) finished(s *Segment) {
	c.left--
	if s.next != nil {
		s.next.Locked.Store(s.Locked.Load())
		c.ready = append(c.ready, s.next)
	}
	if s.next != nil || c.left == 0 {
		wake.Poke(c.Notify)
	}
}
