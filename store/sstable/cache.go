package sstable

import (
	"bytes"
	"math/rand/v2"
	"sync"
)

const (
	cacheShards = 16
	// cacheOverhead is the memory that a shard's map takes for a block.
	cacheOverhead = 128
	// A full cache admits one block in admitOneIn. Hot blocks soon get in, while
	// reads of much more data than fits allocate and evict little.
	admitOneIn = 16
)

// Cache keeps decompressed blocks whose checksums were right. It evicts at random,
// with a second chance for blocks that were used. A nil Cache keeps nothing.
//
// Unlike Badger's cache, it decides on admission before a block is copied.
type Cache struct {
	shards [cacheShards]cacheShard
}

type cacheShard struct {
	mu           sync.Mutex
	blocks       map[blockID]cachedBlock
	bytes, limit int64
}

type blockID struct {
	table  *Table
	number int
}

type cachedBlock struct {
	data    []byte // the entries, then their offsets
	entries int32  // bytes
	used    bool
}

func (b cachedBlock) size() int64 { return int64(cap(b.data)) + cacheOverhead }

// NewCache returns a cache that grows to so many bytes.
func NewCache(bytes int64) *Cache {
	c := new(Cache)
	for i := range c.shards {
		c.shards[i] = cacheShard{blocks: map[blockID]cachedBlock{}, limit: bytes / cacheShards}
	}
	return c
}

// Bytes returns the memory that the cache takes now.
func (c *Cache) Bytes() (n int64) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		n += s.bytes
		s.mu.Unlock()
	}
	return n
}

func (c *Cache) shard(id blockID) *cacheShard {
	return &c.shards[(id.table.ID()+uint64(id.number))%cacheShards]
}

// get returns a block that stays valid after its eviction.
func (c *Cache) get(id blockID) (block, bool) {
	if c == nil {
		return block{}, false
	}
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	b, ok := s.blocks[id]
	if ok && !b.used {
		b.used = true
		s.blocks[id] = b
	}
	return block{entries: b.data[:b.entries], offsets: b.data[b.entries:]}, ok
}

// offer may keep a copy of a block.
func (c *Cache) offer(id blockID, b block) {
	if c == nil {
		return
	}
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	data := b.entries[:len(b.entries)+len(b.offsets)]
	size := int64(len(data)) + cacheOverhead
	if size > s.limit/2 || s.bytes+size > s.limit && rand.N(admitOneIn) != 0 {
		return
	}
	kept := cachedBlock{data: bytes.Clone(data), entries: int32(len(b.entries))}
	s.remove(id)
	for s.bytes+kept.size() > s.limit {
		s.evict()
	}
	s.blocks[id] = kept
	s.bytes += kept.size()
}

// drop removes the blocks of a table.
func (c *Cache) drop(t *Table, blocks int) {
	if c == nil {
		return
	}
	for n := range blocks {
		id := blockID{t, n}
		s := c.shard(id)
		s.mu.Lock()
		s.remove(id)
		s.mu.Unlock()
	}
}

// evict removes at most one block. The iteration starts at a random place.
func (s *cacheShard) evict() {
	for id, b := range s.blocks {
		if !b.used {
			s.remove(id)
			return
		}
		b.used = false
		s.blocks[id] = b
	}
}

func (s *cacheShard) remove(id blockID) {
	if b, ok := s.blocks[id]; ok {
		s.bytes -= b.size()
		delete(s.blocks, id)
	}
}
