package eviction

import (
	"maps"
	"slices"

	"shardkv/internal/cache"
	"shardkv/internal/kv"
)

// maxReads bounds the keys that a follower gathers for its leader. Further ones are dropped.
const maxReads = 16 << 10

// led returns nil unless the replica leads and the database is a cache.
func (e *Evictor) led(db uint8) *database {
	if t := e.term.Load(); t != nil {
		return t.byDB[db].Load()
	}
	return nil
}

// Applied records that an entry has used a key.
func (e *Evictor) Applied(db uint8, key []byte) {
	if d := e.led(db); d != nil {
		d.recency.Touch(kv.Hash48(key))
	}
}

// Read records that this replica has read a key of a cache.
func (e *Evictor) Read(db uint8, key []byte) {
	hash := kv.Hash48(key)
	if d := e.led(db); d != nil {
		d.recency.Touch(hash)
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.reads) < maxReads {
		e.reads[cache.Use{DB: db, Hash: hash}] = struct{}{}
	}
}

// TakeReads returns the keys that a follower has read since the last call.
func (e *Evictor) TakeReads() []cache.Use {
	e.mu.Lock()
	defer e.mu.Unlock()
	defer clear(e.reads)
	return slices.Collect(maps.Keys(e.reads))
}

// AddReads gives the leader what TakeReads has returned at a follower.
func (e *Evictor) AddReads(reads []cache.Use) {
	for _, use := range reads {
		if d := e.led(use.DB); d != nil {
			d.recency.Touch(use.Hash)
		}
	}
}
