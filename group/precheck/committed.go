package precheck

import (
	"cmp"
	"sync"
	"sync/atomic"

	"shardkv/internal/txn"
)

// Committed is the set of transactions whose Apply has reached a leader, and not yet its rows.
// Nobody needs to wait for their locks. The zero value is empty.
type Committed struct {
	mu      sync.RWMutex
	applies map[txn.ID]applies
	added   atomic.Uint64
}

type applies struct {
	count int
	first uint64 // value of added
}

// Add notes an Apply. Remove must follow.
func (c *Committed) Add(id txn.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.applies == nil {
		c.applies = map[txn.ID]applies{}
	}
	a := c.applies[id]
	c.applies[id] = applies{a.count + 1, cmp.Or(a.first, c.added.Add(1))}
}

// Remove notes that an Apply is over, whatever became of it.
func (c *Committed) Remove(id txn.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a := c.applies[id]; a.count > 1 {
		c.applies[id] = applies{a.count - 1, a.first}
	} else {
		delete(c.applies, id)
	}
}

// SoFar returns a test for the members of the set that were added before this call.
func (c *Committed) SoFar() func(txn.ID) bool {
	added := c.added.Load()
	return func(id txn.ID) bool {
		c.mu.RLock()
		defer c.mu.RUnlock()
		a, ok := c.applies[id]
		return ok && a.first <= added
	}
}
