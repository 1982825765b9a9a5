// Package upkeep sends the steps of kv.UpkeepCommand for the keys that this node's replicas
// report, one at a time. Nothing here is durable: a replica reports a key again when it is used,
// and a leader does so regularly while a write has left work.
package upkeep

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
)

const (
	maxKeys   = 256 // that wait; further ones are dropped
	busyPause = 10 * time.Millisecond
)

// Queue holds the keys that need upkeep. It is safe for concurrent use.
type Queue struct {
	order chan kv.Key

	mu     sync.Mutex
	queued map[kv.Key]bool // those in order, and the one at hand
}

// NewQueue returns an empty queue.
func NewQueue() *Queue { return &Queue{order: make(chan kv.Key, maxKeys), queued: map[kv.Key]bool{}} }

// Add reports a key. It neither blocks nor keeps the slice.
func (q *Queue) Add(db uint8, name []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if key := (kv.Key{DB: db, Name: string(name)}); !q.queued[key] && len(q.queued) < maxKeys {
		q.queued[key] = true
		q.order <- key
	}
}

// Run executes steps until ctx ends. The keys take turns.
func (q *Queue) Run(ctx context.Context, exec func(kv.Command) kv.Reply) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case key := <-q.order:
			q.step(ctx, key, exec)
		}
	}
}

func (q *Queue) step(ctx context.Context, key kv.Key, exec func(kv.Command) kv.Reply) {
	reply := exec(kv.UpkeepCommand(key))
	if reply.Kind != kv.Int || reply.Int == kv.UpkeepBusy {
		wake.Sleep(ctx, busyPause)
	}
	if reply.Kind == kv.Int && reply.Int != kv.UpkeepDone {
		q.order <- key
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.queued, key)
}
