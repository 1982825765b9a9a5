package eviction

import (
	"maps"
	"slices"

	"shardkv/internal/cache"
	"shardkv/internal/kv"
)

// maxReads bounds the keys that a follower gathers for its leader. Further ones are dropped.
const maxReads = 16 << 10

// recency returns nil unless the replica leads and the database is a cache.
func (e *Evictor) recency(db uint8) *cache.Recency {
	if t := e.term.Load(); t != nil {
		if d := t.byDB[db].Load(); d != nil {
			return d.recency
		}
	}
	return nil
}

// Applied records that an entry has used a key.
func (e *Evictor) Applied(db uint8, key []byte) {
	if r := e.recency(db); r != nil {
		r.Touch(kv.Hash48(key))
	}
}

// Read records that this replica has read a key of a cache.
func (e *Evictor) Read(db uint8, key []byte) {
	hash := kv.Hash48(key)
	if r := e.recency(db); r != nil {
		r.Touch(hash)
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.reads == nil {
		e.reads = map[cache.Use]struct{}{}
	}
	if len(e.reads) < maxReads {
		e.reads[cache.Use{DB: db, Hash: hash}] = struct{}{}
	}
}

// TakeReads returns the keys that a follower has read since the last call.
func (e *Evictor) TakeReads() []cache.Use {
	e.mu.Lock()
	reads := e.reads
	e.reads = nil
	e.mu.Unlock()
	return slices.Collect(maps.Keys(reads))
}

// AddReads gives the leader what TakeReads has returned at a follower.
func (e *Evictor) AddReads(reads []cache.Use) {
	for _, use := range reads {
		if r := e.recency(use.DB); r != nil {
			r.Touch(use.Hash)
		}
	}
}
