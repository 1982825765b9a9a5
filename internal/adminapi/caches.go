package adminapi

// The routes of caches.
const (
	PathCaches      = "/v1/caches"
	PathCacheSet    = "/v1/caches/set"
	PathCacheResize = "/v1/caches/resize"
	PathCacheUnset  = "/v1/caches/unset"
)

// MinCacheSize leaves each shard some bytes, however many there are.
const MinCacheSize = 64 << 10

// Cache is a database whose keys may be evicted.
type Cache struct {
	DB       int   `json:"db"`
	Size     int64 `json:"size"` // bytes of names and values, as Used
	Used     int64 `json:"used"`
	Volatile bool  `json:"volatile"`
	Evicted  int64 `json:"evicted"` // keys, since it became a cache
	Hits     int64 `json:"hits"`    // since each node started, as Misses
	Misses   int64 `json:"misses"`

	Incomplete  bool `json:"incomplete,omitempty"`   // some shards did not answer, or are still being measured
	SilentNodes int  `json:"silent_nodes,omitempty"` // Hits and Misses lack so many nodes
}

// CacheRequest is the body for PathCacheSet. PathCacheResize takes only DB and Size, and PathCacheUnset only DB.
type CacheRequest struct {
	DB       *int  `json:"db"`
	Size     int64 `json:"size,omitempty"`
	Volatile bool  `json:"volatile,omitempty"`
	Force    bool  `json:"force,omitempty"`
}

// CacheChanged answers a CacheRequest.
type CacheChanged struct {
	DB       int      `json:"db"`
	Size     int64    `json:"size"` // 0 = it is no cache
	Volatile bool     `json:"volatile"`
	Warnings []string `json:"warnings,omitempty"`
}
