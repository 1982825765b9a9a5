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

	firstReceiptLane = firstLane + 2*maxCommits // above those of commits and holds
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

// receiptLanes hands out the places of receipts. Each shard has its own lanes, so it stores only
// as many rows as it has had receipts at once. The zero value has none in use.
type receiptLanes struct {
	mu      sync.Mutex
	inUse   int
	seq     uint64
	byShard map[shard.ID]*shardLanes
}

type shardLanes struct {
	count uint32   // of the lanes that were ever used
	free  []uint32 // the numbers of those that are idle
}

func (l *receiptLanes) take(origin uint64, s shard.ID) (id txn.ID, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inUse == maxForwards {
		return id, false
	}
	if l.byShard == nil {
		l.byShard = map[shard.ID]*shardLanes{}
	}
	if l.byShard[s] == nil {
		l.byShard[s] = new(shardLanes)
	}
	l.inUse++
	l.seq += 2 // leaves a place for txn.DropReply
	return txn.ID{Lane: shard.Lane{Origin: origin, Num: l.byShard[s].take()}, Seq: l.seq}, true
}

func (l *shardLanes) take() uint32 {
	if len(l.free) == 0 {
		l.free = append(l.free, firstReceiptLane+l.count)
		l.count++
	}
	num := l.free[len(l.free)-1]
	l.free = l.free[:len(l.free)-1]
	return num
}

func (l *receiptLanes) put(id txn.ID, s shard.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inUse--
	l.byShard[s].free = append(l.byShard[s].free, id.Lane.Num)
}
