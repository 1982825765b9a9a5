package consistency

import (
	"context"
	"sync"
	"time"
)

const (
	// readRate is how many bytes a second the replicas of a node hash together.
	readRate = 2 << 20
	// idleFactor limits hashing to 1/(1+idleFactor) of a core.
	idleFactor = 199
	// maxIdle bounds that wait. A step's time includes waiting for a core or the disk, so
	// without a bound every comparison on a busy host would reach hashTimeout.
	maxIdle = 5 * time.Second
	// Waits add up until they reach minWait, because a sleep costs as much as
	// hashing an empty shard.
	minWait = 50 * time.Millisecond
)

// Throttle limits the hashing of all replicas of a node. The zero value is ready to use.
type Throttle struct {
	mu   sync.Mutex
	free time.Time     // when the next step may begin
	turn chan struct{} // semaphore of one comparison, made at first use
}

// acquire waits until no other leader on this node compares; false if ctx ended.
// Concurrent comparisons would share the rate and outlast their pins.
func (t *Throttle) acquire(ctx context.Context) bool {
	t.mu.Lock()
	if t.turn == nil {
		t.turn = make(chan struct{}, 1)
	}
	t.mu.Unlock()
	select {
	case t.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (t *Throttle) release() { <-t.turn }

// Wait accounts for a step of hashing and blocks until the node is within its limits.
// If ctx ends or hurry is closed first, the rest of the wait is refunded.
func (t *Throttle) Wait(ctx context.Context, bytes int, took time.Duration, hurry <-chan struct{}) {
	idle := min(took*idleFactor, maxIdle)
	cost := max(time.Duration(bytes)*time.Second/readRate, idle)
	t.mu.Lock()
	if now := time.Now(); t.free.Before(now) {
		t.free = now
	}
	t.free = t.free.Add(cost)
	due := t.free
	debt := time.Until(due)
	t.mu.Unlock()
	if debt < minWait {
		return
	}
	select {
	case <-time.After(debt):
		return
	case <-ctx.Done():
	case <-hurry:
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.free = t.free.Add(-max(0, min(cost, time.Until(due))))
}
