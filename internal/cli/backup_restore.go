package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"

	"shardkv/internal/backup"
	"shardkv/internal/backup/archive"
	"shardkv/internal/base/glob"
	"shardkv/internal/kv"

	ucli "github.com/urfave/cli/v3"
)

func restoreFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "at", Usage: "restore the newest point not after `TIME`: 14:03, '2026-03-01 14:03', RFC 3339, an age such as 10m, or latest"},
		matchFlag("restore only the keys that match `PATTERN`, into a cluster that may hold others"),
		excludeFlag(),
		&ucli.IntFlag{Name: "db", Usage: "with --match, only in database `N`", DefaultText: "all"},
		&ucli.IntFlag{Name: "to-db", Usage: "with --match and --db, put the keys into database `M`", DefaultText: "the same"},
		&ucli.BoolFlag{Name: "functions", Usage: "restore only the libraries of functions, into a cluster that may hold others"},
		&ucli.BoolFlag{Name: "settings", Usage: "also restore the caches' settings, what CONFIG SET stored and, in a new cluster, the stored users"},
		&ucli.BoolFlag{Name: "settings-only", Usage: "restore those settings and no key, into a cluster that may be serving"},
		&ucli.BoolFlag{Name: "replace", Usage: "with --match or --functions, overwrite what exists"},
		&ucli.BoolFlag{Name: "dry-run", Usage: "with --match or --functions, list what would change and write nothing"},
		&ucli.BoolFlag{Name: "force", Usage: "go on although a cache may then evict restored keys that have no expiry"},
		&ucli.GenericFlag{Name: "extend-ttl", Value: new(duration), Usage: "add `DURATION` to each expiry time, so that keys that have expired since come back"},
	}
}

func (c *command) restoreBackup(ctx context.Context, cmd *ucli.Command) error {
	from, err := c.restoreSource(cmd)
	if err != nil {
		return err
	}
	if cmd.Bool("settings-only") {
		return c.restoreSettings(ctx, cmd, from.At)
	}
	if cmd.Bool("functions") {
		return c.restoreFunctions(ctx, cmd, from)
	}
	keys, err := keyFilter(cmd)
	if err != nil {
		return err
	}
	if !cmd.Bool("force") {
		from.Caches = func() ([]backup.Cache, error) { return cacheSettings(ctx, cmd) }
	}
	if cmd.IsSet("match") {
		return c.restoreKeys(ctx, cmd, from, keys)
	}
	for _, flag := range []string{"db", "to-db", "replace", "dry-run"} {
		if cmd.IsSet(flag) {
			return usagef("--%s needs --match; --match '*' takes all keys", flag)
		}
	}
	return c.runBackup(ctx, cmd, "restored", func(call context.Context, o archive.Options) (archive.Summary, error) {
		evictions := watchEvictions(ctx, cmd)
		s, err := archive.Restore(call, o, from, keys.Exclude...)
		if errors.Is(err, archive.ErrOtherKeys) {
			return s, adviseOfFeeds(ctx, cmd, err)
		}
		if err == nil {
			for _, line := range evictions().warnings {
				o.Warn(line)
			}
		}
		return s, err
	})
}

func cacheSettings(ctx context.Context, cmd *ucli.Command) (settings []backup.Cache, err error) {
	caches, err := listCaches(ctx, cmd)
	for _, c := range caches {
		settings = append(settings, backup.Cache{DB: c.DB, Size: c.Size, Volatile: c.Volatile})
	}
	return settings, err
}

func (c *command) restoreSource(cmd *ucli.Command) (from archive.Source, err error) {
	from.Settings = cmd.Bool("settings")
	for _, flag := range []string{"functions", "dry-run", "db"} {
		if from.Settings && cmd.IsSet(flag) {
			return from, usagef("--settings changes the whole cluster, and cannot be combined with --%s: leave one out", flag)
		}
	}
	from.ExtendTTL = cmd.Duration("extend-ttl")
	if from.ExtendTTL < 0 {
		return from, usagef("--extend-ttl %v: want a positive duration, such as 1h", from.ExtendTTL)
	}
	if !cmd.IsSet("at") {
		return from, nil
	}
	from.At, err = archive.ParseAt(cmd.String("at"), c.now())
	if err != nil {
		return from, usagef("--at %s: %v", clip(cmd.String("at")), err)
	}
	return from, nil
}

func matchFlags(cmd *ucli.Command, keys glob.Filter) (archive.Match, error) {
	m := archive.Match{Keys: keys, KeysMode: backup.KeysMode{Replace: cmd.Bool("replace"), DryRun: cmd.Bool("dry-run")}}
	var err error
	if m.DB, err = databaseFlag(cmd, "db"); err != nil {
		return m, err
	}
	if m.ToDB, err = databaseFlag(cmd, "to-db"); m.ToDB != nil && m.DB == nil {
		return m, usagef("--to-db needs --db, since keys of several databases could have the same name")
	}
	return m, err
}

// databaseFlag returns nil if the flag is not given.
func databaseFlag(cmd *ucli.Command, name string) (*uint8, error) {
	n := cmd.Int(name)
	if n < 0 || n >= kv.Databases {
		return nil, usagef("--%s %d: want 0 to %d", name, n, kv.Databases-1)
	}
	if !cmd.IsSet(name) {
		return nil, nil
	}
	return new(kv.DBOf(n)), nil
}

func (c *command) restoreSettings(ctx context.Context, cmd *ucli.Command, at archive.At) error {
	for _, flag := range []string{"match", "exclude", "db", "to-db", "extend-ttl", "functions", "dry-run"} {
		if cmd.IsSet(flag) {
			return usagef("--settings-only restores the settings and nothing else: leave out --%s", flag)
		}
	}
	o, _, raw, err := c.backupOptions(ctx, cmd)
	if err != nil {
		return err
	}
	s, err := archive.RestoreSettings(ctx, o, at)
	switch {
	case err != nil:
		return explainInterrupt(ctx, "restored", err)
	case raw:
		return c.printJSON(s)
	}
	return c.print(fmt.Sprintf("restored settings from backup %s of %s\n", s.ID, s.FormatTime()))
}

func (c *command) restoreFunctions(ctx context.Context, cmd *ucli.Command, from archive.Source) error {
	for _, flag := range []string{"match", "exclude", "db", "to-db", "extend-ttl"} {
		if cmd.IsSet(flag) {
			return usagef("--functions restores no keys: leave out --%s, and restore them with a second command", flag)
		}
	}
	o, bar, raw, err := c.backupOptions(ctx, cmd)
	if err != nil {
		return err
	}
	mode := backup.KeysMode{Replace: cmd.Bool("replace"), DryRun: cmd.Bool("dry-run")}
	s, libraries, err := archive.RestoreFunctions(ctx, o, from, mode)
	bar.terminal.end()
	if err != nil {
		return explainInterrupt(ctx, "restored", err)
	}
	for _, name := range libraries.Kept {
		c.warn([]string{fmt.Sprintf("the library %q is kept, and differs from the saved one: --replace overwrites it", name)})
	}
	if raw {
		return c.printJSON(struct {
			archive.Summary
			backup.FunctionsAnswer
		}{s, libraries})
	}
	done := "restored"
	if mode.DryRun {
		done = "would restore"
	}
	return c.print(fmt.Sprintf("%s libraries from backup %s of %s\ncreated: %q, replaced: %q, kept: %d, unchanged: %d\n",
		done, s.ID, s.FormatTime(), libraries.Created, libraries.Replaced, len(libraries.Kept), len(libraries.Unchanged)))
}

func (c *command) restoreKeys(ctx context.Context, cmd *ucli.Command, from archive.Source, keys glob.Filter) error {
	match, err := matchFlags(cmd, keys)
	if err != nil {
		return err
	}
	o, bar, raw, err := c.backupOptions(ctx, cmd)
	if err != nil {
		return err
	}
	list := bufio.NewWriter(c.stdout)
	if match.DryRun && !raw {
		bar.terminal.w = nil // a bar would garble the list
		match.Restored = func(key kv.Key, outcome backup.Outcome) {
			fmt.Fprintf(list, "would be %s: %s\n", outcome, key.Quoted())
		}
	}
	evictions := watchEvictions(ctx, cmd)
	s, counts, err := archive.RestoreKeys(ctx, o, from, match)
	bar.terminal.end()
	err = cmp.Or(err, list.Flush())
	if err != nil {
		return explainInterrupt(ctx, "restored", err)
	}
	c.warn(backupWarnings(s))
	if !match.DryRun {
		c.warn(evictions().warnings)
	}
	result := keysResult{s, counts, match.DryRun}
	if raw {
		err = c.printJSON(result)
	} else {
		err = c.print(result.text())
	}
	if counts.Failed > 0 {
		return fmt.Errorf("%s of %s keys were not restored: see the warnings, and try them again or restore without --match into an empty cluster", number(counts.Failed), number(counts.Matched))
	}
	return err
}

type keysResult struct {
	archive.Summary
	archive.KeyCounts
	DryRun bool `json:"dry_run"`
}

func (r keysResult) text() string {
	done := "restored"
	if r.DryRun {
		done = "would restore"
	}
	text := fmt.Sprintf("%s keys from backup %s of %s\nmatched: %s, %s: %s (replaced: %s), kept: %s, expired: %s, failed: %s\n",
		done, r.ID, r.FormatTime(), number(r.Matched), done, number(r.Restored), number(r.Replaced), number(r.Kept), number(r.Expired), number(r.Failed))
	if r.Unchanged > 0 {
		text += fmt.Sprintf("%s of the replaced keys would stay as they are\n", number(r.Unchanged))
	}
	if r.Kept > 0 {
		text += "keys that exist are kept; --replace overwrites them\n"
	}
	if r.Differ > 0 {
		text += fmt.Sprintf("kept keys that differ from the saved ones: %s; to merge them, restore them with --db N --to-db M\n", number(r.Differ))
	}
	return text
}
