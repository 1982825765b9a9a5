package txn

import "shardkv/internal/kv"

// A plain write that meets a reservation becomes a transaction, and reserves the key in turn. On a busy
// key these form a lock convoy, which outlasts its cause. So a queue that never empties is drained
// now and then: plain writes must wait outside it for a moment.

const (
	// drainEvery is the number of requests between two such moments.
	drainEvery = 512
	// maxDrain bounds one, in ms, since the other writes of a batch wait too.
	maxDrain = 100
)

// convoy is what a request inherits from the one before it in a queue. With several keys, the last
// one that has a queue counts.
type convoy struct {
	requests   int   // since the queue was empty or began to drain
	drainLeft  int   // the drain ends early after so many more requests
	drainUntil int64 // the latest end of the drain
}

// next returns the convoy of a request that finds so many others in the queue.
func (c convoy) next(queued int, now int64) convoy {
	c.requests++
	c.drainLeft = max(c.drainLeft-1, 0)
	if c.requests < drainEvery {
		return c
	}
	// Each node in the queue may have another batch of refused writes.
	return convoy{drainLeft: 2 * (queued + 1), drainUntil: now + maxDrain}
}

// Draining says whether a plain write to a reserved key should try again, rather than queue.
func (t *Reservations) Draining(key kv.Key, now int64) bool {
	queue := t.queues[key]
	if len(queue) == 0 {
		return false
	}
	c := queue[len(queue)-1].convoy
	return c.drainLeft > 0 && now < c.drainUntil
}
