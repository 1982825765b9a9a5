package blocking

import (
	"bytes"
	"context"
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"shardkv/internal/kv/condition"
)

// maxChecks bounds the sets of keys in emptyChecks. Forgetting one costs a read.
const maxChecks = 4096

// emptyChecks remembers when sets of keys were last found empty, all at one instant. A nil reply
// needs such an instant after its command arrived. Across shards it takes a transaction to
// find one, so the workers that wait for the same keys share it.
type emptyChecks struct {
	mu      sync.Mutex
	began   map[keySet]time.Time
	running map[keySet]chan struct{} // closed at the end of a check
}

// keySet names conditions in any order, since workers shuffle their queues.
type keySet [sha256.Size]byte

func keySetOf(conds []condition.Condition) keySet {
	encoded := make([][]byte, len(conds))
	for i, c := range conds {
		encoded[i] = c.Append(nil)
	}
	slices.SortFunc(encoded, bytes.Compare)
	return sha256.Sum256(bytes.Join(encoded, nil))
}

// add records a check that began at some time and found nothing.
func (e *emptyChecks) add(keys keySet, began time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.began == nil || len(e.began) == maxChecks {
		e.began = map[keySet]time.Time{}
	}
	if began.After(e.began[keys]) {
		e.began[keys] = began
	}
}

// ensure calls check unless the keys were empty at some instant after since, or ctx ends.
// Workers that time out together wait for each other's checks, since one that finds nothing serves
// them all. They wait at most yieldTimeout, because in an outage each check takes long.
func (e *emptyChecks) ensure(ctx context.Context, keys keySet, since time.Time, check func()) {
	timeout := time.After(yieldTimeout)
	for ctx.Err() == nil {
		known, running := e.begin(keys, since)
		if known {
			return
		}
		if running == nil {
			check()
			e.end(keys)
			return
		}
		select {
		case <-running:
		case <-ctx.Done():
		case <-timeout:
			check()
			return
		}
	}
}

// begin starts a check, unless its result is known or another one is running.
func (e *emptyChecks) begin(keys keySet, since time.Time) (known bool, running <-chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	known = e.began[keys].After(since)
	running = e.running[keys]
	if known || running != nil {
		return known, running
	}
	if e.running == nil {
		e.running = map[keySet]chan struct{}{}
	}
	e.running[keys] = make(chan struct{})
	return false, nil
}

func (e *emptyChecks) end(keys keySet) {
	e.mu.Lock()
	defer e.mu.Unlock()
	close(e.running[keys])
	delete(e.running, keys)
}
