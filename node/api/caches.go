package api

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
)

// listBudget lets a change of the caches or the feeds outlast elections.
const listBudget = 15 * time.Second

// cacheService is package ops/caches.
type cacheService interface {
	List(ctx context.Context) []adminapi.Cache
	Change(ctx context.Context, to settings.Cache, force bool) (warnings []string, err error)
	// Resize changes the size alone.
	Resize(ctx context.Context, db uint8, size int64) (now settings.Cache, warnings []string, err error)
}

func handleCaches(mux *http.ServeMux, caches cacheService) {
	if caches == nil {
		return
	}
	show := func(r *http.Request, _ url.Values) (any, error) { return list(caches.List(r.Context())), nil }
	change := func(r *http.Request, _ url.Values) (any, error) {
		req, err := readCacheRequest(r)
		if err != nil {
			return nil, err
		}
		if r.Pattern == adminapi.PathCacheResize {
			now, warnings, err := caches.Resize(r.Context(), kv.DBOf(*req.DB), req.Size)
			return adminapi.CacheChanged{DB: *req.DB, Size: now.Size, Volatile: now.Volatile, Warnings: warnings}, err
		}
		warnings, err := caches.Change(r.Context(), settings.Cache{DB: kv.DBOf(*req.DB), Size: req.Size, Volatile: req.Volatile}, req.Force)
		return adminapi.CacheChanged{DB: *req.DB, Size: req.Size, Volatile: req.Volatile, Warnings: warnings}, err
	}
	mux.Handle(adminapi.PathCaches, route{http.MethodGet, nil, ReadBudget, show})
	mux.Handle(adminapi.PathCacheSet, route{http.MethodPost, nil, listBudget, change})
	mux.Handle(adminapi.PathCacheResize, route{http.MethodPost, nil, listBudget, change})
	mux.Handle(adminapi.PathCacheUnset, route{http.MethodPost, nil, listBudget, change})
}

func readCacheRequest(r *http.Request) (req adminapi.CacheRequest, err error) {
	if err := readBody(r.Body, &req); err != nil {
		return req, err
	}
	switch unset := r.Pattern == adminapi.PathCacheUnset; {
	case req.DB == nil || *req.DB < 0 || *req.DB >= kv.Databases:
		return req, Invalid(`want "db", from 0 to %d`, kv.Databases-1)
	case unset && req != adminapi.CacheRequest{DB: req.DB}:
		return req, Invalid(`want only "db"`)
	case r.Pattern == adminapi.PathCacheResize && (req.Volatile || req.Force):
		return req, Invalid(`want only "db" and "size"`)
	case !unset && (req.Size < adminapi.MinCacheSize || req.Size > settings.MaxCacheSize):
		return req, Invalid(`want "size", from %d to %d bytes`, adminapi.MinCacheSize, int64(settings.MaxCacheSize))
	}
	return req, nil
}
