package eviction

import "shardkv/internal/cache"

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
		d.oversized[string(key)] = size
	}
}

// pick returns the oversized keys, and then the oldest of a sample. No key goes in the place of an
// oversized one that a transaction still holds.
func (d *database) pick(keys cache.Keyspace) (victims []cache.Victim, stuck bool) {
	d.mu.Lock()
	for key, size := range d.oversized {
		keys.Bytes -= size
		if keys.Busy([]byte(key)) {
			stuck = true
			continue
		}
		victims = append(victims, cache.Victim{Key: []byte(key)})
		delete(d.oversized, key)
	}
	d.mu.Unlock()
	if !keys.Over() {
		return victims, stuck
	}
	oldest, stuck := d.picker.Pick(keys, d.recency)
	victims = append(victims, oldest...)
	return victims[:min(len(victims), cache.MaxVictims)], stuck
}
