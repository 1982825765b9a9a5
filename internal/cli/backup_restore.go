package cli

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"strings"

	"shardkv/internal/backup"
	"shardkv/internal/backup/archive"
	"shardkv/internal/base/glob"
	"shardkv/internal/kv"

	ucli "github.com/urfave/cli/v2"
)

// patterns is a flag that may be repeated. A StringSliceFlag would split a pattern at its commas.
type patterns []string

func (p *patterns) String() string { return strings.Join(*p, " ") }

func (p *patterns) Set(pattern string) error {
	*p = append(*p, pattern)
	return nil
}

func restoreFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "at", Usage: "restore the newest point not after `TIME`: 14:03, '2026-03-01 14:03', RFC 3339, an age such as 10m, or latest"},
		&ucli.GenericFlag{Name: "match", Value: new(patterns), Usage: "restore only the keys that match `PATTERN`, into a cluster that may hold others; may be repeated"},
		&ucli.IntFlag{Name: "db", Usage: "with --match, only in database `N`", DefaultText: "all"},
		&ucli.IntFlag{Name: "to-db", Usage: "with --match and --db, put the keys into database `M`", DefaultText: "the same"},
		&ucli.BoolFlag{Name: "functions", Usage: "restore only the libraries of functions, into a cluster that may hold others"},
		&ucli.BoolFlag{Name: "settings", Usage: "also restore the caches' settings, what CONFIG SET stored and, in a new cluster, the stored users"},
		&ucli.BoolFlag{Name: "settings-only", Usage: "restore those settings and no key, into a cluster that may be serving"},
		&ucli.BoolFlag{Name: "replace", Usage: "with --match or --functions, overwrite what exists"},
		&ucli.BoolFlag{Name: "dry-run", Usage: "with --match or --functions, list what would change and write nothing"},
		&ucli.GenericFlag{Name: "extend-ttl", Value: new(duration), Usage: "add `DURATION` to each expiry time, so that keys that have expired since come back"},
	}
}

func (c *command) restoreBackup(ctx *ucli.Context) error {
	from, err := c.restoreSource(ctx)
	if err != nil {
		return err
	}
	if ctx.Bool("settings-only") {
		return c.restoreSettings(ctx, from.At)
	}
	if ctx.Bool("functions") {
		return c.restoreFunctions(ctx, from)
	}
	if ctx.IsSet("match") {
		return c.restoreKeys(ctx, from)
	}
	for _, flag := range []string{"db", "to-db", "replace", "dry-run"} {
		if ctx.IsSet(flag) {
			return usagef("--%s needs --match; --match '*' takes all keys", flag)
		}
	}
	return c.runBackup(ctx, "restored", func(call context.Context, o archive.Options) (archive.Summary, error) {
		evictions := watchEvictions(ctx)
		s, err := archive.Restore(call, o, from)
		if err == nil {
			for _, line := range evictions() {
				o.Warn(line)
			}
		}
		return s, err
	})
}

func (c *command) restoreSource(ctx *ucli.Context) (from archive.Source, err error) {
	from.Settings = ctx.Bool("settings")
	for _, flag := range []string{"functions", "dry-run", "db"} {
		if from.Settings && ctx.IsSet(flag) {
			return from, usagef("--settings changes the whole cluster, and cannot be combined with --%s: leave one out", flag)
		}
	}
	from.ExtendTTL = ctx.Duration("extend-ttl")
	if from.ExtendTTL < 0 {
		return from, usagef("--extend-ttl %v: want a positive duration, such as 1h", from.ExtendTTL)
	}
	if !ctx.IsSet("at") {
		return from, nil
	}
	from.At, err = archive.ParseAt(ctx.String("at"), c.now())
	if err != nil {
		return from, usagef("--at %s: %v", clip(ctx.String("at")), err)
	}
	return from, nil
}

func matchFlags(ctx *ucli.Context) (archive.Match, error) {
	m := archive.Match{Patterns: *ctx.Generic("match").(*patterns), KeysMode: backup.KeysMode{Replace: ctx.Bool("replace"), DryRun: ctx.Bool("dry-run")}}
	for _, pattern := range m.Patterns {
		if pattern == "" || len(pattern) > glob.MaxPattern {
			return m, usagef("--match: want a pattern of 1 to %d bytes, such as 'user:*'", glob.MaxPattern)
		}
	}
	var err error
	if m.DB, err = databaseFlag(ctx, "db"); err != nil {
		return m, err
	}
	if m.ToDB, err = databaseFlag(ctx, "to-db"); m.ToDB != nil && m.DB == nil {
		return m, usagef("--to-db needs --db, since keys of several databases could have the same name")
	}
	return m, err
}

// databaseFlag returns nil if the flag is not given.
func databaseFlag(ctx *ucli.Context, name string) (*uint8, error) {
	n := ctx.Int(name)
	if n < 0 || n >= kv.Databases {
		return nil, usagef("--%s %d: want 0 to %d", name, n, kv.Databases-1)
	}
	if !ctx.IsSet(name) {
		return nil, nil
	}
	return new(kv.DBOf(n)), nil
}

func (c *command) restoreSettings(ctx *ucli.Context, at archive.At) error {
	for _, flag := range []string{"match", "db", "to-db", "extend-ttl", "functions", "dry-run"} {
		if ctx.IsSet(flag) {
			return usagef("--settings-only restores the settings and nothing else: leave out --%s", flag)
		}
	}
	o, _, raw, err := c.backupOptions(ctx)
	if err != nil {
		return err
	}
	s, err := archive.RestoreSettings(ctx.Context, o, at)
	switch {
	case err != nil:
		return explainInterrupt(ctx, "restored", err)
	case raw:
		return c.printJSON(s)
	}
	return c.print(fmt.Sprintf("restored settings from backup %s of %s\n", s.ID, s.FormatTime()))
}

func (c *command) restoreFunctions(ctx *ucli.Context, from archive.Source) error {
	for _, flag := range []string{"match", "db", "to-db", "extend-ttl"} {
		if ctx.IsSet(flag) {
			return usagef("--functions restores no keys: leave out --%s, and restore them with a second command", flag)
		}
	}
	o, bar, raw, err := c.backupOptions(ctx)
	if err != nil {
		return err
	}
	mode := backup.KeysMode{Replace: ctx.Bool("replace"), DryRun: ctx.Bool("dry-run")}
	s, libraries, err := archive.RestoreFunctions(ctx.Context, o, from, mode)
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

func (c *command) restoreKeys(ctx *ucli.Context, from archive.Source) error {
	match, err := matchFlags(ctx)
	if err != nil {
		return err
	}
	o, bar, raw, err := c.backupOptions(ctx)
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
	evictions := watchEvictions(ctx)
	s, counts, err := archive.RestoreKeys(ctx.Context, o, from, match)
	bar.terminal.end()
	err = cmp.Or(err, list.Flush())
	if err != nil {
		return explainInterrupt(ctx, "restored", err)
	}
	c.warn(backupWarnings(s))
	if !match.DryRun {
		c.warn(evictions())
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
