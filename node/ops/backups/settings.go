package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/standby"
	"shardkv/node/access/acl"
	"shardkv/node/api"
	"shardkv/node/config"
	"shardkv/node/messaging/notify"
	"shardkv/node/ops/caches"
)

const (
	// maxClusterID bounds the bytes of a saved id, which the ctrler stores.
	maxClusterID = 128

	registryTimeout = time.Second
)

// settings returns this node's copies, so that backups go on while the ctrler is down.
func (s *Service) settings(ctx context.Context) *backup.Settings {
	saved := &backup.Settings{Cluster: s.cfg.Cluster(), Users: s.cfg.Users.Export(ctx)}
	if s.cfg.Peers.Table().Leaders[0] != "" {
		fetching, cancel := context.WithTimeout(ctx, registryTimeout)
		defer cancel()
		_, _ = s.cfg.Peers.FetchRegistry(fetching) // or the last known one is saved
	}
	saved.Unconfirmed = s.cfg.Peers.Registry().At == 0 || !s.cfg.Users.Confirmed()
	saved.Events = s.cfg.Notify.Flags(ctx).String()
	for _, c := range s.cfg.Caches.Settings().List {
		saved.Caches = append(saved.Caches, backup.Cache{DB: kv.DBNumber(c.DB), Size: c.Size, Volatile: c.Volatile})
	}
	saved.Feeds = settings.SpecsOf(s.cfg.Feeds.Settings())
	return saved
}

// RestoreSettings stores saved settings, except those that could evict a key or bring back a deleted user.
func (s *Service) RestoreSettings(ctx context.Context, by *acl.User, req backup.SettingsRequest) (answer backup.SettingsAnswer, err error) {
	saved := req.Settings
	if req.UsersOnly {
		return s.replaceUsers(ctx, by, saved.Users)
	}
	if len(saved.Cluster) > maxClusterID {
		return answer, api.Invalid("the saved cluster id has more than %d bytes", maxClusterID)
	}
	events, err := notify.ParseFlags(saved.Events)
	if err != nil {
		return answer, api.Invalid("the saved notify-keyspace-events %.40q need a newer release", saved.Events)
	}
	if req.Exact {
		if err := s.unsetOtherCaches(ctx, req, &answer); err != nil {
			return answer, err
		}
	}
	// The feeds come first, since a database that holds the stream of one cannot become a cache.
	if err := s.restoreFeeds(ctx, req, &answer); err != nil {
		return answer, err
	}
	for _, c := range saved.Caches {
		if err := s.restoreCache(ctx, c, req, &answer); err != nil {
			return answer, err
		}
	}
	for _, c := range s.cfg.Caches.Settings().List {
		answer.Caches = append(answer.Caches, kv.DBNumber(c.DB))
	}
	switch present := s.cfg.Notify.Flags(ctx); {
	case events == 0 && !req.Exact || events == present:
	case present != 0 && !req.Replace && !req.Exact:
		answer.Warnings = append(answer.Warnings, fmt.Sprintf("notify-keyspace-events is kept, and differs from the saved %q: CONFIG SET changes it", events))
	default:
		if err := s.cfg.Notify.Set(ctx, events); err != nil {
			return answer, api.Unavailable("%v", err)
		}
		answer.Changes = append(answer.Changes, fmt.Sprintf("notify-keyspace-events is now %q, and was %q", events, present))
	}
	if req.Exact && !saved.UsersDenied {
		warnings, err := s.cfg.Users.Replace(ctx, by, saved.Users)
		if err != nil {
			return answer, api.Unavailable("%v", err)
		}
		answer.Warnings = append(answer.Warnings, warnings...)
		return answer, nil
	}
	added, warnings, err := s.cfg.Users.Restore(ctx, by, saved, saved.Cluster == s.cfg.Cluster())
	if err != nil {
		return answer, api.Refused("%v", err)
	}
	for _, name := range added {
		answer.Changes = append(answer.Changes, fmt.Sprintf("the user %q is restored", name))
	}
	answer.Warnings = append(answer.Warnings, warnings...)
	return answer, nil
}

// unsetOtherCaches begins an exact request. It refuses one that comes after the standby has opened.
func (s *Service) unsetOtherCaches(ctx context.Context, req backup.SettingsRequest, answer *backup.SettingsAnswer) error {
	site, err := s.Role(ctx, backup.RoleRequest{})
	if err != nil {
		return err
	}
	if site.Shards.Role() != standby.Promoting || site.Shards.HasWrites() {
		return api.Refused("only a standby that is being promoted takes exact settings")
	}
	for _, c := range s.cfg.Caches.Settings().List {
		db := kv.DBNumber(c.DB)
		if slices.ContainsFunc(req.Settings.Caches, func(saved backup.Cache) bool { return saved.DB == db }) {
			continue
		}
		if err := s.restoreCache(ctx, backup.Cache{DB: db}, req, answer); err != nil {
			return err
		}
	}
	return nil
}

// restoreCache adds its outcome to the answer.
func (s *Service) restoreCache(ctx context.Context, c backup.Cache, req backup.SettingsRequest, answer *backup.SettingsAnswer) error {
	if c.DB < 0 || c.DB >= kv.Databases || c.Size < 0 || c.Size > settings.MaxCacheSize {
		return api.Invalid("database %d cannot be a cache of %d bytes", c.DB, c.Size)
	}
	wanted := settings.Cache{DB: kv.DBOf(c.DB), Size: c.Size, Volatile: c.Volatile}
	before, warnings, err := s.cfg.Caches.ChangeSafely(ctx, wanted, req.KeysFollow)
	// A restore into an empty cluster has loaded these keys itself, if it was resumed.
	if errors.Is(err, caches.ErrWouldEvict) && (req.Exact || req.Replace && s.unfinishedRestore(ctx) != "") {
		warnings, err = s.cfg.Caches.Change(ctx, wanted, true)
	}
	switch {
	case errors.Is(err, caches.ErrWouldEvict) && req.KeysFollow:
		answer.Deferred = append(answer.Deferred, c)
	case errors.Is(err, caches.ErrWouldEvict):
		warnings = []string{fmt.Sprintf("database %d has keys that its saved settings could evict, so it stays %s: "+
			"only if those keys may be lost, make it %s with `shardkv cache set --force`", c.DB, describeCache(before), describeCache(wanted))}
	case err != nil:
		return err
	case before != wanted:
		answer.Changes = append(answer.Changes, fmt.Sprintf("database %d is now %s, and was %s", c.DB, describeCache(wanted), describeCache(before)))
	}
	answer.Warnings = append(answer.Warnings, warnings...)
	return nil
}

func describeCache(c settings.Cache) string {
	switch {
	case c.Size == 0:
		return "no cache"
	case c.Volatile:
		return "a volatile cache of " + config.Size(c.Size)
	}
	return "a cache of " + config.Size(c.Size)
}
