package blocking

import (
	"bytes"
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
	mu    sync.Mutex
	began map[keySet]time.Time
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

// after says whether the keys were empty at some instant after t.
func (e *emptyChecks) after(keys keySet, t time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.began[keys].After(t)
}
