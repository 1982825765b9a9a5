package coordinator

import (
	"context"
	"sync"

	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

const (
	// So many attempts commit at once, and others wait. That must be enough to make an overloaded
	// group slow, since admission control sees the latency of messages, and not this wait. Commits that
	// wait for a slow group may take all shared slots, so each class of txn.Reach has some more of its own.
	sharedSlots = 1024
	classSlots  = 32
	classes     = 37 // a prime, so that few reaches share a class
	maxCommits  = sharedSlots + classes*classSlots

	maxForwards = 4096    // transactions that are forwarded at once; others run here
	firstLane   = 1 << 20 // above the router's lanes, which have the same origin

	firstReceiptLane = firstLane + 2*maxCommits // above those of commits and holds
)

// lanes hands out the IDs of attempts. A lane costs a row in each shard that it has
// used, so the most recent one is used again first.
type lanes struct {
	shared  semaphore
	byClass [classes]semaphore

	mu    sync.Mutex
	free  []txn.ID
	inUse map[shard.Lane]semaphore // in which each has its slot
}

type semaphore chan struct{}

func newLanes(origin uint64, first uint32) *lanes {
	l := &lanes{shared: make(semaphore, sharedSlots), inUse: map[shard.Lane]semaphore{}}
	for i := range l.byClass {
		l.byClass[i] = make(semaphore, classSlots)
	}
	for i := range uint32(maxCommits) {
		l.free = append(l.free, txn.ID{Lane: shard.Lane{Origin: origin, Num: first + i}})
	}
	return l
}

func (l *lanes) take(ctx context.Context, reach txn.Reach) (id txn.ID, ok bool) {
	own := l.byClass[reach%classes]
	select {
	case own <- struct{}{}:
		return l.next(own), true
	case l.shared <- struct{}{}:
		return l.next(l.shared), true
	case <-ctx.Done():
		return id, false
	}
}

func (l *lanes) next(slot semaphore) txn.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := l.free[len(l.free)-1]
	l.free = l.free[:len(l.free)-1]
	l.inUse[id.Lane] = slot
	id.Seq++
	return id
}

func (l *lanes) put(id txn.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.free = append(l.free, id)
	<-l.inUse[id.Lane]
	delete(l.inUse, id.Lane)
}

// lazyID is the txn.IDSource of one attempt. Most never ask it.
type lazyID struct {
	ctx   context.Context
	lanes *lanes
	id    txn.ID
	taken bool
}

func (l *lazyID) NewID() (txn.ID, error) {
	l.id, l.taken = l.lanes.take(l.ctx, 0)
	if !l.taken {
		return l.id, errLate
	}
	return l.id, nil
}

func (l *lazyID) release() {
	if l.taken {
		l.lanes.put(l.id)
	}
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
