package caches

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/node/api"
)

// diskFactor is about how many times its size a cache takes on disk, until compactions catch up.
const diskFactor = 3

// Change sets a cache, or unsets it if its Size is 0. It returns once every shard has logged that.
// Without force it makes no cache of a database that has keys, and lets no cache evict keys that it has kept so far.
func (s *Service) Change(ctx context.Context, to settings.Cache, force bool) (warnings []string, err error) {
	db := kv.DBNumber(to.DB)
	return s.change(ctx, to.DB, func(before settings.Caches) (settings.Cache, error) {
		switch old, isCache := before.Find(to.DB); {
		case force || to.Size == 0:
		case !isCache:
			return to, s.requireEmpty(ctx, to.DB, api.Refused("database %d has keys, which a cache may evict: choose an empty database, or add --force", db))
		case old.Volatile && !to.Volatile:
			return to, s.requireExpiries(ctx, to.DB, api.Refused("database %d has keys without an expiry, which only --volatile keeps from eviction: "+
				"add --volatile, or change the size alone with `shardkv cache resize`, or add --force", db))
		}
		return to, nil
	})
}

// ErrWouldEvict is the refusal of ChangeSafely.
var ErrWouldEvict = errors.New("the change could evict keys that are safe now")

// ChangeSafely is Change, but only if the database is empty, or none of its keys becomes evictable
// and all still fit. If more keys follow, a smaller size never counts as fitting. It also returns the earlier settings.
func (s *Service) ChangeSafely(ctx context.Context, to settings.Cache, keysFollow bool) (old settings.Cache, warnings []string, err error) {
	warnings, err = s.change(ctx, to.DB, func(before settings.Caches) (settings.Cache, error) {
		old, _ = before.Find(to.DB)
		old.DB = to.DB
		exposesKeys := old.Size == 0 || old.Volatile && !to.Volatile
		if to.Size == 0 || !exposesKeys && (to.Size >= old.Size || !keysFollow && s.fits(ctx, to)) {
			return to, nil
		}
		return to, s.requireEmpty(ctx, to.DB, ErrWouldEvict)
	})
	return old, warnings, err
}

// fits says whether the keys of a cache are known to fit a new size.
func (s *Service) fits(ctx context.Context, to settings.Cache) bool {
	return slices.ContainsFunc(s.List(ctx), func(c adminapi.Cache) bool {
		return c.DB == kv.DBNumber(to.DB) && !c.Incomplete && c.Used <= to.Size
	})
}

// Resize is Change for the size of a cache alone.
func (s *Service) Resize(ctx context.Context, db uint8, size int64) (now settings.Cache, warnings []string, err error) {
	warnings, err = s.change(ctx, db, func(before settings.Caches) (settings.Cache, error) {
		old, isCache := before.Find(db)
		if !isCache {
			return old, api.Refused("database %d is no cache: see `shardkv cache list`, or make it one with `shardkv cache set`", kv.DBNumber(db))
		}
		now = old
		now.Size = size
		return now, nil
	})
	return now, warnings, err
}

// decideFunc returns the new settings of one cache. It is called again if another change comes between.
type decideFunc func(before settings.Caches) (settings.Cache, error)

func (s *Service) change(ctx context.Context, id uint8, decide decideFunc) (warnings []string, err error) {
	before, after, err := s.list.Store(ctx, func(before settings.Caches) (settings.Caches, error) {
		to, err := decide(before)
		if to.Size > 0 && slices.ContainsFunc(s.cfg.Feeds().Feeds, func(f feed.Feed) bool { return f.StreamDB == id }) {
			err = api.Refused("database %d holds the stream of a feed, which a cache could evict: choose another database, or see `shardkv feed list`", kv.DBNumber(id))
		}
		return before.With(to, time.Now().UnixMilli()), err
	})
	if err != nil {
		return nil, err
	}
	if err := s.awaitShards(ctx, after.Num); err != nil {
		return nil, err
	}
	old, wasCache := before.Find(id)
	to, _ := after.Find(id)
	db := kv.DBNumber(id)
	switch {
	case to.Size == 0 && !wasCache:
		return []string{fmt.Sprintf("database %d was no cache: see `shardkv cache list`", db)}, nil
	case to.Size == 0:
		return nil, nil
	case old.Volatile && !to.Volatile:
		warnings = append(warnings, fmt.Sprintf("database %d now evicts keys without an expiry too: to keep them, repeat the command with --volatile; `shardkv cache resize` changes the size alone", db))
	}
	ctx, cancel := context.WithTimeout(ctx, api.ReadBudget)
	defer cancel()
	return append(warnings, diskWarnings(s.cfg.Status(ctx), s.List(ctx))...), nil
}

// awaitShards tells the nodes the settings until each shard has those with a number, or newer ones.
func (s *Service) awaitShards(ctx context.Context, num uint64) error {
	const unconfirmed = "the change is stored, but group %d has not confirmed it and may still evict as before: see `shardkv status`, then repeat the command"
	return s.list.AwaitShards(ctx, unconfirmed, func() (shards []int) {
		for _, g := range s.survey(ctx, s.everyone()).groups {
			if g.Num >= num {
				shards = append(shards, g.Shards...)
			}
		}
		return shards
	})
}

// diskWarnings names the first host that lacks the room for its part of the caches.
func diskWarnings(status api.Status, caches []adminapi.Cache) []string {
	var growth float64
	for _, c := range caches {
		growth += diskFactor * float64(max(0, c.Size-c.Used))
	}
	for _, m := range status.Members {
		var needed float64
		for _, g := range status.Groups {
			if slices.Contains(m.Groups, g.GID) {
				needed += growth * float64(g.Shards) / float64(status.Cluster.Shards)
			}
		}
		if m.DiskUsed+m.DiskFree > 0 && needed > float64(m.DiskFree) {
			return []string{fmt.Sprintf("the disk of %s has %.1f GiB free, and full caches may take %.1f GiB more: "+
				"lower the size with `shardkv cache resize` or add space, or writes to all databases will get -OOM", m.Node, float64(m.DiskFree)/(1<<30), needed/(1<<30))}
		}
	}
	return nil
}
