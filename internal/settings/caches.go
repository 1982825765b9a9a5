package settings

import (
	"cmp"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// MaxCacheSize bounds Cache.Size. It is part of the log's format.
const MaxCacheSize = 1 << 50

// Cache is a database whose keys may be evicted.
type Cache struct {
	DB       uint8
	Size     int64 // bytes of names and values in the whole cluster
	Volatile bool  // only keys with an expiry may be evicted
}

// Caches lists all caches. A value is never changed once made.
type Caches struct {
	Num  uint64  // grows with each edit; 0 = there has been none
	List []Cache // ascending by DB
}

// Find returns the cache in a database, if there is one.
func (c Caches) Find(db uint8) (Cache, bool) {
	for _, cache := range c.List {
		if cache.DB == db {
			return cache, true
		}
	}
	return Cache{}, false
}

// Number implements List.
func (c Caches) Number() uint64 { return c.Num }

// With sets a cache, or removes it if its Size is 0. The result is numbered by the time, in ms,
// so that a ctrler that has lost edits does not use their numbers again.
func (c Caches) With(cache Cache, now int64) Caches {
	list := slices.DeleteFunc(slices.Clone(c.List), func(old Cache) bool { return old.DB == cache.DB })
	if cache.Size > 0 {
		list = append(list, cache)
	}
	slices.SortFunc(list, func(a, b Cache) int { return cmp.Compare(a.DB, b.DB) })
	return Caches{Num: max(c.Num+1, uint64(max(now, 0))), List: list}
}

// Append appends the encoding that ReadCaches reads.
func (c Caches) Append(b []byte) []byte {
	b = wire.AppendUvarints(b, c.Num, uint64(len(c.List)))
	for _, cache := range c.List {
		b = wire.AppendUvarints(append(b, cache.DB), uint64(cache.Size))
		b = wire.AppendBool(b, cache.Volatile)
	}
	return b
}

// ReadCaches reads what Caches.Append wrote.
func ReadCaches(r *wire.Reader) Caches {
	c := Caches{Num: r.Uvarint()}
	for i := range r.Count(3) {
		cache := Cache{DB: r.Byte(), Size: int64(r.Int(MaxCacheSize)), Volatile: r.Bool()}
		if c.Num == 0 || cache.DB == kv.FunctionDB || i > 0 && cache.DB <= c.List[i-1].DB {
			r.Fail("cache in database %d", cache.DB)
		}
		c.List = append(c.List, cache)
	}
	return c
}
