package backups

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"

	"shardkv/internal/backup"
	"shardkv/internal/settings"
	"shardkv/node/api"
)

// restoreFeeds gives a standby the saved feeds alone. In another cluster it adds those whose keys no feed has.
func (s *Service) restoreFeeds(ctx context.Context, req backup.SettingsRequest, answer *backup.SettingsAnswer) error {
	if req.Exact {
		return warnIfRefused(s.cfg.Feeds.Replace(ctx, req.Settings.Feeds), "the feeds are not restored", answer)
	}
	for _, saved := range req.Settings.Feeds {
		if present := s.cfg.Feeds.Settings().Find([]byte(saved.Key)); present != nil {
			if !reflect.DeepEqual(settings.SpecOf(*present), saved) {
				answer.Warnings = append(answer.Warnings, fmt.Sprintf("the feed %q is kept, and differs from the saved one: see `shardkv feed list`", saved.Key))
			}
			continue
		}
		_, err := s.cfg.Feeds.Create(ctx, saved)
		if err == nil {
			answer.Changes = append(answer.Changes, fmt.Sprintf("the feed %q is restored", saved.Key))
		}
		if err := warnIfRefused(err, fmt.Sprintf("the feed %q is not restored", saved.Key), answer); err != nil {
			return err
		}
	}
	return nil
}

// warnIfRefused turns a refusal into a warning, since another try would not help. It returns other errors.
func warnIfRefused(err error, outcome string, answer *backup.SettingsAnswer) error {
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Status == http.StatusConflict {
		answer.Warnings = append(answer.Warnings, outcome+": "+refusal.Text)
		return nil
	}
	return err
}
