package introspect

import (
	"context"

	"shardkv/internal/settings"
)

// Caches is package ops/caches.
type Caches interface {
	Settings() settings.Caches
	Evicted(ctx context.Context) int64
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

// evictedKeys asks the leaders of all groups.
func (n *Node) evictedKeys() Field {
	var keys int64
	if n.config.Caches != nil {
		keys = n.config.Caches.Evicted(context.Background())
	}
	return Field{"evicted_keys", number(keys)}
}
