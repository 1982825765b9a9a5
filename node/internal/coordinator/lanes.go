package coordinator

import (
	"context"
	"sync"

	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

const (
	maxCommits  = 256     // attempts that commit at once; others wait
	maxForwards = 4096    // transactions that are forwarded at once; others run here
	firstLane   = 1 << 20 // above the router's lanes, which have the same origin
)

// lanes hands out the IDs of attempts. A lane costs a row in each shard that it has
// used, so the most recent one is used again first.
type lanes struct {
	slots chan struct{}
	mu    sync.Mutex
	free  []txn.ID
}

func newLanes(origin uint64, first, count uint32) *lanes {
	l := &lanes{slots: make(chan struct{}, count)}
	for i := range count {
		l.free = append(l.free, txn.ID{Lane: shard.Lane{Origin: origin, Num: first + i}})
	}
	return l
}

func (l *lanes) take(ctx context.Context) (id txn.ID, ok bool) {
	select {
	case l.slots <- struct{}{}:
	case <-ctx.Done():
		return id, false
	}
	return l.next(), true
}

func (l *lanes) tryTake() (id txn.ID, ok bool) {
	select {
	case l.slots <- struct{}{}:
		return l.next(), true
	default:
		return id, false
	}
}

func (l *lanes) next() txn.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := l.free[len(l.free)-1]
	l.free = l.free[:len(l.free)-1]
	id.Seq++
	return id
}

func (l *lanes) put(id txn.ID) {
	l.mu.Lock()
	l.free = append(l.free, id)
	l.mu.Unlock()
	<-l.slots
}
