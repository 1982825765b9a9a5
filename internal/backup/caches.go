package backup

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/settings"
)

// skippedCaches returns the caches whose evictable keys are left out. They are those of the pinned
// view, since a node's copy of the settings may still name a database that is no longer a cache.
func (p Pin) skippedCaches() settings.Caches {
	if !p.Source.SkipCaches {
		return settings.Caches{}
	}
	return p.View.CacheSettings()
}

// skips says whether the export takes a key for absent.
func (p Pin) skips(db uint8, key []byte, val kv.Value) bool {
	if kv.IsRecord(db, key) {
		return !p.Source.Once
	}
	c, isCache := p.skippedCaches().Find(db)
	return isCache && (!c.Volatile || val.ExpireAt != 0) && !IsMarker(db, key)
}

// exportsLike says whether two pins save an unchanged key alike, so that they can be compared.
func (p Pin) exportsLike(other Pin) bool {
	sameKeys := func(a, b settings.Cache) bool { return a.DB == b.DB && a.Volatile == b.Volatile }
	return p.Source.Patches == other.Source.Patches && slices.EqualFunc(p.skippedCaches().List, other.skippedCaches().List, sameKeys)
}
