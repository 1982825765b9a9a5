package group

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

// reservations gives a txn.Reservations its lock, its clock and its timers. The zero value is empty.
type reservations struct {
	mu    sync.Mutex
	table txn.Reservations
	start time.Time    // of the table's clock
	size  atomic.Int64 // of the table
}

// lock returns the table's time. unlock must follow.
func (t *reservations) lock() (now int64) {
	t.mu.Lock()
	if t.start.IsZero() {
		t.start = time.Now()
	}
	return time.Since(t.start).Milliseconds()
}

func (t *reservations) unlock() {
	t.size.Store(int64(t.table.Len()))
	t.mu.Unlock()
}

// Empty says whether nothing is reserved. It takes no lock.
func (t *reservations) Empty() bool { return t.size.Load() == 0 }

// Taken is txn.Reservations.Taken.
func (t *reservations) Taken(key kv.Key, owner txn.Owner) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.table.Taken(key, owner)
}

// Refuses is txn.Reservations.Refuses.
func (t *reservations) Refuses(s *txn.Step) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.table.Refuses(s)
}

// Matching is txn.Reservations.Matching.
func (t *reservations) Matching(q *txn.Query) []txn.Op {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.table.Matching(q)
}

// Draining is txn.Reservations.Draining.
func (t *reservations) Draining() bool {
	now := t.lock()
	defer t.unlock()
	return t.table.Draining(now)
}

// List is txn.Reservations.List.
func (t *reservations) List() txn.Reserved {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.table.List()
}

// Obstacle is txn.Reservations.Obstacle for a Load that has just come.
func (t *reservations) Obstacle(q *txn.Query) txn.Answer {
	if t.Empty() {
		return txn.Answer{}
	}
	now := t.lock()
	defer t.unlock()
	return t.table.Obstacle(q, now, txn.StuckAfter)
}

// Acquire reserves the keys of a Load, and then answers OK. If the Load may not queue, or ctx ends
// first, it releases all that the owner holds and says what was in the way.
func (t *reservations) Acquire(ctx context.Context, q *txn.Query) txn.Answer {
	granted := make(chan bool, 1)
	now := t.lock()
	t.table.Request(q, now, func(ok bool) { granted <- ok })
	t.unlock()
	if q.Queue || len(granted) > 0 {
		if awaitGrant(ctx, granted) {
			t.expireAfter(q.Owner, int64(q.Lease))
			return txn.Answer{}
		}
	}
	now = t.lock()
	defer t.unlock()
	refusal := t.table.Obstacle(q, now, 0)
	refusal.Verdict = max(refusal.Verdict, txn.Busy)
	t.table.Release(q.Owner, now)
	return refusal
}

func awaitGrant(ctx context.Context, granted <-chan bool) bool {
	select {
	case ok := <-granted:
		return ok
	case <-ctx.Done():
		return len(granted) > 0 && <-granted
	}
}

func (t *reservations) expireAfter(owner txn.Owner, ms int64) {
	time.AfterFunc(time.Duration(ms)*time.Millisecond, func() {
		now := t.lock()
		defer t.unlock()
		if left := t.table.Expire(owner, now); left > 0 {
			t.expireAfter(owner, left)
		}
	})
}

// Renew is txn.Reservations.Renew.
func (t *reservations) Renew(q *txn.Query) txn.Verdict {
	now := t.lock()
	defer t.unlock()
	return t.table.Renew(q, now)
}

// Release ends the reservations of an owner.
func (t *reservations) Release(owner txn.Owner) {
	now := t.lock()
	defer t.unlock()
	t.table.Release(owner, now)
}
