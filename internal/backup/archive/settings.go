package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
)

var errNoSettings = errors.New("the backup is of an older release and has no settings: repeat ACL SETUSER, CONFIG SET and `shardkv cache set`")

// warnOfSettings says where a new backup differs from what was asked for.
func (o Options) warnOfSettings(m *manifest) {
	if m.Settings != nil && m.Settings.UsersDenied {
		o.Warn("the stored users are not saved: log in as a user who may run ACL LIST")
	}
	if m.Settings != nil && m.Settings.Unconfirmed {
		o.Warn("the saved users, caches, feeds and notify-keyspace-events may be missing or old, since the node has not heard the ctrler since it started: " +
			"see `shardkv status`, and save again once the ctrler has a leader")
	}
}

// RestoreSettings restores the settings of a backup or a point, into a cluster that may be serving. It reads no data file.
func RestoreSettings(ctx context.Context, o Options, at At) (Summary, error) {
	m := &merged{Options: o, source: Source{At: at, Settings: true}}
	p, _, err := m.source.choose(ctx, o)
	if err != nil {
		return Summary{}, err
	}
	m.chain, err = readChain(ctx, o.Storage, p)
	if err != nil {
		return Summary{}, err
	}
	if m.settings() == nil {
		return Summary{}, errNoSettings
	}
	if err := m.restoreCaches(ctx, backup.SettingsRequest{}); err != nil {
		return Summary{}, err
	}
	s := m.chain[0].Summary
	s.ofPoint = p.number > 0
	if err := m.restoreOtherSettings(ctx, true); err != nil {
		return s, err
	}
	return s, m.restoreFeeds(ctx)
}

// settings returns those at the point, or nil if its release saved none.
func (m *merged) settings() *backup.Settings {
	for _, point := range m.chain {
		if point.Settings != nil {
			return point.Settings
		}
	}
	return nil
}

// reportLeftOut says what the saved cluster had that this restore does not bring back.
func (m *merged) reportLeftOut(say func(string)) {
	if m.chain[0].SkippedCaches {
		m.note("the backup was saved with --skip-caches, so it lacks the keys that could be evicted")
	}
	s := m.settings()
	if s == nil || m.source.Settings {
		return
	}
	if saved := describeSettings(s); saved != "" {
		say(fmt.Sprintf("the saved settings are left out (%s): if the cluster lacks them, --settings-only adds them", saved))
	}
}

func describeSettings(s *backup.Settings) string {
	var parts []string
	if len(s.Users) > 0 {
		parts = append(parts, fmt.Sprintf("stored users: %d", len(slices.DeleteFunc(slices.Clone(s.Users), backup.User.Deleted))))
	}
	if len(s.Caches) > 0 {
		parts = append(parts, fmt.Sprintf("caches: %d", len(s.Caches)))
	}
	if len(s.Feeds) > 0 {
		parts = append(parts, fmt.Sprintf("feeds: %d", len(s.Feeds)))
	}
	if s.Events != "" {
		parts = append(parts, fmt.Sprintf("notify-keyspace-events: %.40q", s.Events))
	}
	return strings.Join(parts, ", ")
}

// checkSettingsAllowed sends no settings, so that a login or a node that cannot restore them
// is refused before the keys are loaded.
func (m *merged) checkSettingsAllowed(ctx context.Context) error {
	if !m.source.Settings || m.settings() == nil {
		return nil
	}
	return m.retry(ctx, loadTimeout, backup.PathSettings, backup.SettingsRequest{}, new(backup.SettingsAnswer))
}

// restoreCaches precedes the keys, so that none is evicted under other settings than the saved ones.
// For that reason it also unsets each cache that the backup lacks and has keys for.
// It adds the caches to req, whose Replace says that the cluster has no keys but those of this restore.
func (m *merged) restoreCaches(ctx context.Context, req backup.SettingsRequest) error {
	s := m.settings()
	if !m.source.Settings || s == nil {
		return nil
	}
	req.Settings.Caches = s.Caches
	answer, err := m.sendSettings(ctx, req)
	if err != nil {
		return err
	}
	m.deferredCaches = answer.Deferred
	var unset []backup.Cache
	for _, db := range answer.Caches {
		switch {
		case slices.ContainsFunc(s.Caches, func(c backup.Cache) bool { return c.DB == db }):
		case m.databases.Has(kv.DBOf(db)):
			unset = append(unset, backup.Cache{DB: db})
		default:
			m.Warn(fmt.Sprintf("database %d stays a cache, which it was not in the backup: `shardkv cache unset %[1]d` ends its evictions", db))
		}
	}
	return m.sendCaches(ctx, unset)
}

// sendCaches stores the settings of some caches, except those that could evict a key.
func (m *merged) sendCaches(ctx context.Context, caches []backup.Cache) error {
	if len(caches) == 0 {
		return nil
	}
	_, err := m.sendSettings(ctx, backup.SettingsRequest{Settings: backup.Settings{Caches: caches}})
	return err
}

// restoreOtherSettings follows the keys, so that applications cannot log in before those are there.
func (m *merged) restoreOtherSettings(ctx context.Context, replace bool) error {
	if !m.source.Settings {
		return nil
	}
	s := m.settings()
	if s == nil {
		m.Warn(errNoSettings.Error())
		return nil
	}
	m.warnOfSavedSettings(s)
	if err := m.sendCaches(ctx, m.deferredCaches); err != nil {
		return err
	}
	others := backup.Settings{Cluster: s.Cluster, Users: s.Users, Events: s.Events}
	_, err := m.sendSettings(ctx, backup.SettingsRequest{Settings: others, Replace: replace})
	return err
}

// restoreFeeds comes last. A feed would record the restored keys, and a restore cannot be resumed once a stream has changed.
func (m *merged) restoreFeeds(ctx context.Context) error {
	s := m.settings()
	if !m.source.Settings || s == nil || len(s.Feeds) == 0 {
		return nil
	}
	if _, err := m.sendSettings(ctx, backup.SettingsRequest{Settings: backup.Settings{Feeds: s.Feeds}}); err != nil {
		return fmt.Errorf("%w; only the feeds may be missing: add them with --settings-only", err)
	}
	return nil
}

func (m *merged) warnOfSavedSettings(s *backup.Settings) {
	if s.UsersDenied {
		m.Warn("the backup lacks the stored users, since its login could not run ACL LIST: repeat ACL SETUSER")
	}
	if s.Unconfirmed {
		m.Warn("the settings were saved while the ctrler did not answer, and may be missing or old: check ACL LIST, CONFIG GET notify-keyspace-events and `shardkv cache list`")
	}
}

// sendSettings stores some settings, and says what the node has changed and left out.
func (m *merged) sendSettings(ctx context.Context, req backup.SettingsRequest) (answer backup.SettingsAnswer, err error) {
	if err := m.retry(ctx, loadTimeout, backup.PathSettings, req, &answer); err != nil {
		return answer, fmt.Errorf("restoring the settings: %w", err)
	}
	for _, line := range answer.Changes {
		m.note(line)
	}
	for _, line := range answer.Warnings {
		m.Warn(line)
	}
	return answer, nil
}
