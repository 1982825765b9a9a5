package archive

import (
	"context"
	"fmt"
	"strings"

	"shardkv/internal/backup"
)

// warnOfSettings says where a new backup differs from what was asked for.
func (o Options) warnOfSettings(m *manifest) {
	if o.SkipCaches && !m.SkippedCaches {
		o.Warn("below cluster version 7 the caches are saved despite --skip-caches: upgrade every node, then run `shardkv upgrade finalize`")
	}
	if m.Settings != nil && m.Settings.UsersDenied {
		o.Warn("the stored users are not saved: log in as a user who may run ACL LIST")
	}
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
		say(fmt.Sprintf("the saved settings are left out (%s): to add them, restore with --settings --replace and a --match that fits no key", saved))
	}
}

func describeSettings(s *backup.Settings) string {
	var parts []string
	if len(s.Users) > 0 {
		parts = append(parts, fmt.Sprintf("stored users: %d", len(s.Users)))
	}
	if len(s.Caches) > 0 {
		parts = append(parts, fmt.Sprintf("caches: %d", len(s.Caches)))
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

// restoreSettings does nothing unless the source asks for them.
func (m *merged) restoreSettings(ctx context.Context, replace bool) error {
	if !m.source.Settings {
		return nil
	}
	s := m.settings()
	if s == nil {
		m.Warn("the backup is of an older release and has no settings: repeat ACL SETUSER, CONFIG SET and `shardkv cache set`")
		return nil
	}
	if s.UsersDenied {
		m.Warn("the backup lacks the stored users, since its login could not run ACL LIST: repeat ACL SETUSER")
	}
	var answer backup.SettingsAnswer
	if err := m.retry(ctx, loadTimeout, backup.PathSettings, backup.SettingsRequest{Settings: *s, Replace: replace}, &answer); err != nil {
		return fmt.Errorf("restoring the settings: %w", err)
	}
	if saved := describeSettings(s); saved != "" && len(answer.Warnings) == 0 {
		m.note(fmt.Sprintf("the saved settings are restored (%s)", saved))
	}
	for _, line := range answer.Warnings {
		m.Warn(line)
	}
	return nil
}
