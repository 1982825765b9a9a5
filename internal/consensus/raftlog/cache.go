package raftlog

import (
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/fairshare"
)

// cache keeps the newest entries in memory, so that replication reads no file. raft.LogCache
// has no bound in bytes and drops everything at each compaction.
type cache struct {
	mu         sync.RWMutex
	logs       []*raft.Log // consecutive indexes
	bytes      int64
	maxEntries int
	maxBytes   int64
	pool       fairshare.Pool
}

// entryOverhead is charged for an entry beside its data.
const entryOverhead = 128

// EntrySize is what an entry counts for in all bounds, in bytes.
func EntrySize(l *raft.Log) int64 { return int64(len(l.Data)) + entryOverhead }

func (c *cache) get(index uint64) *raft.Log {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if len(c.logs) == 0 || index < c.logs[0].Index || index-c.logs[0].Index >= uint64(len(c.logs)) {
		return nil
	}
	return c.logs[index-c.logs[0].Index]
}

func (c *cache) add(logs []*raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.logs); n > 0 && logs[0].Index != c.logs[n-1].Index+1 {
		c.logs, c.bytes = nil, 0
	}
	for _, l := range logs {
		c.logs = append(c.logs, l)
		c.bytes += EntrySize(l)
	}
	maxBytes := c.pool.Limit(c.maxBytes)
	drop := 0
	for len(c.logs)-drop > c.maxEntries || (c.bytes > maxBytes && drop < len(c.logs)) {
		c.bytes -= EntrySize(c.logs[drop])
		c.logs[drop] = nil
		drop++
	}
	c.logs = c.logs[drop:]
}

// shrink frees all but the newest entry, whose term an idle leader looks up for each append;
// the files have the others too.
func (c *cache) shrink() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.logs) == 0 {
		return
	}
	newest := *c.logs[len(c.logs)-1]
	newest.Data = slices.Clone(newest.Data) // or the whole call that brought it would stay
	c.logs, c.bytes = []*raft.Log{&newest}, EntrySize(&newest)
}

// remove forgets what lies in [lo, hi], a prefix or a suffix of the log.
func (c *cache) remove(lo, hi uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.logs) == 0 || hi < c.logs[0].Index {
		return
	}
	if lo <= c.logs[0].Index { // a prefix
		n := min(uint64(len(c.logs)), hi+1-c.logs[0].Index)
		for i := range c.logs[:n] {
			c.bytes -= EntrySize(c.logs[i])
			c.logs[i] = nil
		}
		c.logs = c.logs[n:]
		return
	}
	keepTo := min(uint64(len(c.logs)), lo-c.logs[0].Index)
	for i := keepTo; i < uint64(len(c.logs)); i++ {
		c.bytes -= EntrySize(c.logs[i])
		c.logs[i] = nil
	}
	c.logs = c.logs[:keepTo]
}
