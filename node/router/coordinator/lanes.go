package coordinator

import (
	"sync"

	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// The numbers of these lanes lie apart from those of package lanes, which have the same origin.
const (
	maxForwards      = 4096 // transactions that are forwarded at once; others run here
	firstReceiptLane = 1 << 20
	firstLane        = 1 << 22
)

// lanes hands out the IDs of attempts. Nothing waits for one, so a slow group holds up no other.
// Each attempt has a client, and so the connections bound their number. A lane costs a row in each
// shard that it has used, so the most recent one is used again first.
type lanes struct {
	origin uint64

	mu    sync.Mutex
	count uint32 // of the lanes that were ever used
	free  []txn.ID
}

func (l *lanes) take() txn.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.free) == 0 {
		l.free = append(l.free, txn.ID{Lane: shard.Lane{Origin: l.origin, Num: firstLane + l.count}})
		l.count++
	}
	id := l.free[len(l.free)-1]
	l.free = l.free[:len(l.free)-1]
	id.Seq++
	return id
}

func (l *lanes) put(id txn.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.free = append(l.free, id)
}

// lazyID is the txn.IDSource of one attempt. Most never ask it.
type lazyID struct {
	lanes *lanes
	id    txn.ID
	taken bool
}

func (l *lazyID) NewID() (txn.ID, error) {
	l.id = l.lanes.take()
	l.taken = true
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
