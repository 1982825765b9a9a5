package eviction

import (
	"maps"

	"shardkv/internal/cache"
)

// maxOversized bounds the keys that wait to be evicted first. Further ones go by their age.
const maxOversized = 64

// Stored notes a key that is larger than the group's share of its cache. It cannot stay, so it
// is evicted first. By age it would go last, after all other keys.
func (e *Evictor) Stored(db uint8, key []byte, size int64) {
	d := e.led(db)
	if d == nil || size <= e.view().Cache(db).Allowance {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.oversized) < maxOversized {
		d.oversized[string(key)] = e.published.Load().Index
	}
}

// pick returns the oversized keys, and then the oldest of a sample. No key goes in the place of an
// oversized one that a transaction still holds.
// The keys must be at least as new as a log index.
func (d *database) pick(keys cache.Keyspace, index uint64, moving bool) (victims []cache.Victim, stuck bool) {
	if moving {
		// A group with its first or last few shards has a tiny share, which says nothing about a key.
		return d.picker.Pick(keys, d.recency)
	}
	d.mu.Lock()
	noted := maps.Clone(d.oversized)
	d.mu.Unlock()
	for name := range noted {
		key := []byte(name)
		v, found := keys.Get(key)
		size := cache.SizeOf(key, v)
		if !found || size <= keys.Allowance || keys.Volatile && v.ExpireAt == 0 {
			d.forget(name, index)
			continue
		}
		keys.Bytes -= size
		if keys.Busy(key) {
			stuck = true
		} else {
			victims = append(victims, cache.Victim{Key: key})
		}
	}
	if !keys.Over() {
		return victims, stuck
	}
	oldest, stuck := d.picker.Pick(keys, d.recency)
	victims = append(victims, oldest...)
	return victims[:min(len(victims), cache.MaxVictims)], stuck
}

// forget drops a key that was not oversized at a log index, unless a later entry has written it.
func (d *database) forget(name string, index uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.oversized[name] < index {
		delete(d.oversized, name)
	}
}
