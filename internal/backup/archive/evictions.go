package archive

import (
	"fmt"
	"slices"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
)

// checkCaches refuses to put keys without an expiry into a cache that evicts such keys, unless they
// were saved from one. toDB is as in Match.
func (m *merged) checkCaches(toDB *uint8) error {
	if m.source.Caches == nil {
		return nil
	}
	var saved []backup.Cache
	if s := m.settings(); s != nil {
		saved = s.Caches
	}
	var targets []int
	for db := range kv.Databases {
		switch {
		case !m.lasting.Has(kv.DBOf(db)) || evictsAnyKey(saved, db):
		case toDB != nil:
			targets = append(targets, kv.DBNumber(*toDB))
		default:
			targets = append(targets, db)
		}
	}
	if len(targets) == 0 {
		return nil
	}
	present, err := m.source.Caches()
	if err != nil {
		return fmt.Errorf("cannot tell whether a cache would evict the restored keys: %w", err)
	}
	for _, db := range targets {
		if evictsAnyKey(present, db) {
			return fmt.Errorf("database %d is a cache, which could evict restored keys that have no expiry and were safe when they were saved: "+
				"run `shardkv cache unset %[1]d` first, or add --force", db)
		}
	}
	return nil
}

func evictsAnyKey(caches []backup.Cache, db int) bool {
	return slices.ContainsFunc(caches, func(c backup.Cache) bool { return c.DB == db && !c.Volatile })
}
