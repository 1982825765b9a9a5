package stats

import (
	"sync"

	"shardkv/internal/shard"
)

const (
	// smallShard is the number of keys from which a shard keeps counters instead.
	smallShard = 16
	// maxRemembered bounds the databases that SmallShards knows at once.
	maxRemembered = 16
)

// SmallShards remembers the exact number of keys in shards that have few, until they are written
// again. A walk of such a shard may still be costly, since it passes the tombstones of deleted keys.
type SmallShards struct {
	Counts *Counts

	mu   sync.Mutex
	term uint64 // a snapshot may replace all rows between two terms
	byDB map[uint8][]smallCount
}

type smallCount struct {
	birth, index uint64
	keys         int
}

// Point is the state that a leader's walk reads.
type Point struct {
	Term, Index uint64
	Shards      int
}

// Get returns the keys of a copy of a shard, if it has not been written since Put. The caller
// must know that none has expired.
func (m *SmallShards) Get(at Point, db uint8, s shard.ID, birth uint64) (keys int, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.term != at.Term || m.byDB[db] == nil {
		return 0, false
	}
	n := m.byDB[db][s]
	return n.keys, n.birth == birth && n.index != 0 && m.Counts.changed[s].Load() <= min(n.index, at.Index)
}

// Put remembers what a walk has found, unless that is many keys.
func (m *SmallShards) Put(at Point, db uint8, s shard.ID, birth uint64, keys int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if keys >= smallShard || at.Term < m.term {
		return
	}
	if m.byDB == nil || m.term != at.Term || m.byDB[db] == nil && len(m.byDB) == maxRemembered {
		m.term = at.Term
		m.byDB = map[uint8][]smallCount{}
	}
	if m.byDB[db] == nil {
		m.byDB[db] = make([]smallCount, at.Shards)
	}
	m.byDB[db][s] = smallCount{birth, at.Index, keys}
}
