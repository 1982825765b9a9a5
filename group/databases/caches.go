package databases

import (
	"shardkv/internal/settings"
	"shardkv/internal/wire"
)

// AllMeasured is the Contents.Measured of a cache whose figures are complete.
const AllMeasured = 1 << hashBits

// Caches is what a shard knows of the caches, from cluster version 6 on. The settings move with the
// shard, so no later owner can evict by older ones.
type Caches struct {
	settings.Caches
	Contents []Contents // of each in List
	Evicted  int64      // keys, from former caches too
}

// Contents describes the keys that one cache has in a shard.
type Contents struct {
	Measured    uint64 // the kv.Hash48 below which keys are included
	Keys, Bytes int64  // expired ones too
	Evicted     int64
}

// Cache returns the contents of a database, or nil if it is no cache. The table may be nil.
func (t *Table) Cache(db uint8) *Contents {
	if t == nil {
		return nil
	}
	for i := range t.Caches.List {
		if t.Caches.List[i].DB == db {
			return &t.Caches.Contents[i]
		}
	}
	return nil
}

// SetCaches replaces the settings. A database that stays a cache keeps its figures.
func (t *Table) SetCaches(next settings.Caches) {
	contents := make([]Contents, len(next.List))
	for i, c := range next.List {
		if old := t.Cache(c.DB); old != nil {
			contents[i] = *old
		}
	}
	t.Caches.Caches = next
	t.Caches.Contents = contents
}

// EmptyCache follows the flush of a database.
func (t *Table) EmptyCache(db uint8) {
	if c := t.Cache(db); c != nil {
		*c = Contents{Measured: AllMeasured, Evicted: c.Evicted}
	}
}

func (c *Caches) append(b []byte) []byte {
	b = wire.AppendUvarints(c.Caches.Append(b), uint64(c.Evicted))
	for _, n := range c.Contents {
		b = wire.AppendUvarints(b, AllMeasured-n.Measured, uint64(n.Keys), uint64(n.Bytes), uint64(n.Evicted))
	}
	return b
}

func readCaches(r *wire.Reader) Caches {
	c := Caches{Caches: settings.ReadCaches(r), Evicted: int64(r.Uvarint())}
	if c.Num == 0 {
		r.Fail("caches without a number")
	}
	for range c.List {
		measured := AllMeasured - uint64(r.Int(AllMeasured))
		c.Contents = append(c.Contents, Contents{measured, int64(r.Uvarint()), int64(r.Uvarint()), int64(r.Uvarint())})
	}
	return c
}
