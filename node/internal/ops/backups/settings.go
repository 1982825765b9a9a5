package backups

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/node/api"
	"shardkv/node/internal/acl"
	"shardkv/node/internal/notify"
)

// maxClusterID bounds the bytes of a saved id, which the ctrler stores.
const maxClusterID = 128

// settings returns this node's copies, so that backups go on while the ctrler is down.
func (s *Service) settings(ctx context.Context) *backup.Settings {
	saved := &backup.Settings{Cluster: s.cfg.Cluster(), Users: s.cfg.Users.Export(ctx), Events: s.cfg.Notify.Flags(ctx).String()}
	for _, c := range s.cfg.Caches.Settings().List {
		saved.Caches = append(saved.Caches, backup.Cache{DB: kv.DBNumber(c.DB), Size: c.Size, Volatile: c.Volatile})
	}
	return saved
}

// RestoreSettings stores saved settings, and removes none that the cluster has.
func (s *Service) RestoreSettings(ctx context.Context, by *acl.User, req backup.SettingsRequest) (answer backup.SettingsAnswer, err error) {
	saved := req.Settings
	if len(saved.Cluster) > maxClusterID {
		return answer, api.Invalid("the saved cluster id has more than %d bytes", maxClusterID)
	}
	events, err := notify.ParseFlags(saved.Events)
	if err != nil {
		return answer, api.Invalid("the saved notify-keyspace-events %.40q need a newer release", saved.Events)
	}
	for _, c := range saved.Caches {
		warnings, err := s.restoreCache(ctx, c, req.Replace)
		if err != nil {
			return answer, err
		}
		answer.Warnings = append(answer.Warnings, warnings...)
	}
	switch present := s.cfg.Notify.Flags(ctx); {
	case events == 0 || events == present:
	case present != 0 && !req.Replace:
		answer.Warnings = append(answer.Warnings, fmt.Sprintf("notify-keyspace-events is kept, and differs from the saved %q: CONFIG SET changes it", events))
	default:
		if err := s.cfg.Notify.Set(ctx, events); err != nil {
			return answer, api.Unavailable("%v", err)
		}
	}
	warnings, err := s.cfg.Users.Restore(ctx, by, saved, saved.Cluster == s.cfg.Cluster())
	if err != nil {
		return answer, api.Refused("%v", err)
	}
	answer.Warnings = append(answer.Warnings, warnings...)
	return answer, nil
}

func (s *Service) restoreCache(ctx context.Context, c backup.Cache, replace bool) (warnings []string, err error) {
	if c.DB < 0 || c.DB >= kv.Databases || c.Size <= 0 || c.Size > settings.MaxCacheSize {
		return nil, api.Invalid("database %d cannot be a cache of %d bytes", c.DB, c.Size)
	}
	wanted := settings.Cache{DB: kv.DBOf(c.DB), Size: c.Size, Volatile: c.Volatile}
	leftOut := fmt.Sprintf("the saved cache in database %d (%d bytes, volatile: %t) is left to `shardkv cache set`", c.DB, c.Size, c.Volatile)
	if present, isCache := s.cfg.Caches.Settings().Find(wanted.DB); isCache && present != wanted && !replace {
		return []string{leftOut + ": the database has other settings"}, nil
	}
	warnings, err = s.cfg.Caches.Change(ctx, wanted, replace)
	if refused, ok := errors.AsType[*api.Error](err); ok && refused.Status == http.StatusConflict && !replace {
		return []string{fmt.Sprintf("%s: %v", leftOut, err)}, nil
	}
	return warnings, err
}
