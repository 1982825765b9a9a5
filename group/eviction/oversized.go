package eviction

import (
	"maps"

	"shardkv/internal/cache"
)

// maxOversized bounds the keys that wait to be evicted first. Further ones go by their age.
const maxOversized = 64

type oversizedKey struct {
	size  int64
	index uint64 // the published one before its write
}

// largestKey returns the size above which a key is oversized: half of its cache, or the group's share if that is more.
func (e *Evictor) largestKey(db uint8) int64 {
	view := e.view()
	setting, _ := view.CacheSettings().Find(db)
	return max(setting.Size/2, view.Cache(db).Allowance)
}

// Stored notes an oversized key, which is evicted first once the cache is full. By age it would
// go last, after most other keys.
func (e *Evictor) Stored(db uint8, key []byte, size int64) {
	d := e.led(db)
	if d == nil || size <= e.largestKey(db) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.oversized) < maxOversized {
		d.oversized[string(key)] = oversizedKey{size, e.published.Load().Index}
	}
}

func (d *database) oversizedKeys() map[string]oversizedKey {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.oversized)
}

// review returns the sizes of the noted keys that are still oversized and may be evicted, and
// forgets the others. The keys must be at least as new as a log index.
func (d *database) review(keys cache.Keyspace, index uint64, largest int64) map[string]int64 {
	sizes := map[string]int64{}
	for name := range d.oversizedKeys() {
		v, found := keys.Get([]byte(name))
		size := cache.SizeOf([]byte(name), v)
		if !found || size <= largest || keys.Volatile && v.ExpireAt == 0 {
			d.forget(name, index)
		} else {
			sizes[name] = size
		}
	}
	return sizes
}

// pick returns the oversized keys, or else the oldest of a sample. No key goes in the place of an
// oversized one that a transaction still holds.
func (d *database) pick(keys cache.Keyspace, index uint64, largest int64) (c cache.Choice) {
	for name, size := range d.review(keys, index, largest) {
		keys.Bytes -= size
		if keys.Busy([]byte(name)) {
			c.Stuck = true
		} else {
			c.Victims = append(c.Victims, cache.Victim{Key: []byte(name)})
		}
	}
	c.Empty = len(c.Victims) == 0
	if c.Empty && keys.Over() {
		return d.picker.Pick(keys)
	}
	return c
}

// forget drops a key that was not oversized at a log index, unless a later entry has written it.
func (d *database) forget(name string, index uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.oversized[name].index < index {
		delete(d.oversized, name)
	}
}
