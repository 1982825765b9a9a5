package introspect

import (
	"context"

	"shardkv/internal/settings"
)

// Caches is package ops/caches.
type Caches interface {
	Settings() settings.Caches
	Evicted(ctx context.Context) int64
	Used(ctx context.Context, db uint8) int64
}

// maxMemory returns Redis's maxmemory and its policy for the client's database.
func (r request) maxMemory() (bytes int64, policy string) {
	var caches settings.Caches
	if r.config.Caches != nil {
		caches = r.config.Caches.Settings()
	}
	switch c, found := caches.Find(r.client.DB()); {
	case !found:
		return 0, "noeviction"
	case c.Volatile:
		return c.Size, "volatile-lru"
	default:
		return c.Size, "allkeys-lru"
	}
}

// showCacheUse puts the use of the client's cache, if it has one, in the place of the heap among
// the fields of INFO memory. Monitors divide used_memory by maxmemory.
func (r request) showCacheUse(fields []Field) {
	if size, _ := r.maxMemory(); size == 0 {
		return
	}
	used := r.config.Caches.Used(context.Background(), r.client.DB())
	for i := range fields {
		switch f := &fields[i]; f.Name {
		case "used_memory":
			f.Value = number(used)
		case "used_memory_human":
			f.Value = human(uint64(used))
		}
	}
}

// evictedKeys asks the leaders of all groups.
func (n *Node) evictedKeys() Field {
	var keys int64
	if n.config.Caches != nil {
		keys = n.config.Caches.Evicted(context.Background())
	}
	return Field{"evicted_keys", number(keys)}
}
