package cli

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"
	"unicode/utf8"

	"shardkv/internal/rediscopy"
	"shardkv/node/api"

	"github.com/schollz/progressbar/v3"
	ucli "github.com/urfave/cli/v3"

	"context"

	"io"

	"shardkv/internal/backup/archive"
)

const (
	redisURLUsage   = "redis[s]://[[USER]:PASSWORD@]HOST[:PORT][/DB]"
	maxKeysInJSON   = 1000 // standard error names all
	copyLogInterval = 10 * time.Second
	lagLogInterval  = 2 * time.Second
	copyMemoryLimit = 160 << 20 // without it, garbage doubles what the largest pages take
)

func (c *command) importRedis() *ucli.Command {
	return &ucli.Command{
		Name:      "import",
		Usage:     "copy a running Redis, a Redis Cluster or dump files; exit status 1 if a key is skipped",
		ArgsUsage: redisURLUsage + " | FILE...",
		Description: "The databases that it would write must be empty. Without /DB or --db, all databases are copied.\n" +
			"A FILE may be gzipped, and may be s3://BUCKET/NAME.\n" +
			"SHARDKV_SOURCE_PASSWORD keeps the source's password off the command line.",
		Flags: append(redisFlags("source"),
			&ucli.IntFlag{Name: "db", Value: -1, DefaultText: "all", Usage: "read only database `N` of a file"},
			&ucli.BoolFlag{Name: "follow", Usage: "copy into empty databases, then copy changes and deletions until Ctrl-C"},
			&ucli.BoolFlag{Name: "replace", Usage: "accept databases with keys: those of the same name are replaced, the others stay"},
			&ucli.BoolFlag{Name: "force", Usage: "succeed although libraries or the expiry of hash fields are left out, or a cache has evicted keys that have no expiry"},
			&ucli.BoolFlag{Name: "check", Usage: "write nothing and name the keys that differ; exit status 1 if any does"},
			instanceRoleFlag()),
		Before: arity(1, -1),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			switch follow, check := cmd.Bool("follow"), cmd.Bool("check"); {
			case follow && check:
				return usagef("--follow and --check exclude each other: check after --follow has ended")
			case follow && cmd.Bool("replace"):
				return usagef("--follow refuses --replace, since it would delete the keys that the source lacks: empty the databases first")
			case follow:
				return c.withRedis(ctx, cmd, "source", (*copyRun).follow)
			case check:
				return c.withRedis(ctx, cmd, "source", (*copyRun).check)
			}
			return c.withRedis(ctx, cmd, "source", (*copyRun).importAll)
		},
	}
}

func (c *command) exportRedis() *ucli.Command {
	return &ucli.Command{
		Name:      "export",
		Usage:     "copy all keys into a Redis or Redis Cluster; exit status 1 if a key is skipped",
		ArgsUsage: redisURLUsage,
		Description: "Without /DB, all databases are copied.\n" +
			"SHARDKV_DESTINATION_PASSWORD keeps the destination's password off the command line.",
		Flags: append(redisFlags("destination"),
			&ucli.BoolFlag{Name: "replace", Usage: "accept a destination with keys: those of the same name are replaced, the others stay"},
			&ucli.BoolFlag{Name: "force", Usage: "succeed although libraries or the expiry of hash fields are left out"}),
		Before: arity(1, 1),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			return c.withRedis(ctx, cmd, "destination", (*copyRun).export)
		},
	}
}

func redisFlags(role string) []ucli.Flag {
	return []ucli.Flag{
		matchFlag("take only the keys that match `PATTERN`"),
		excludeFlag(),
		&ucli.StringFlag{Name: role + "-ca", Usage: "trust the CA in `FILE` for the " + role + ", instead of the system's"},
		&ucli.StringFlag{Name: role + "-cert", Usage: "show the " + role + " the client certificate in `FILE`"},
		&ucli.StringFlag{Name: role + "-key", Usage: "`FILE` with the key of that certificate"},
	}
}

// copyRun is one import, export or check, and shows it while it runs.
type copyRun struct {
	rediscopy.Options
	c      *command
	ctx    context.Context
	cmd    *ucli.Command
	client *client
	node   api.Node
	raw    bool
	file   *rediscopy.Files // in the place of Redis

	verb     string // for a key with a problem
	problems []problemKey
	terminal *progress
	logged   time.Time
}

type problemKey struct {
	DB        int    `json:"db"`
	Key       string `json:"key"`
	KeyBase64 []byte `json:"key_base64,omitempty"` // if the key is not UTF-8
	Reason    string `json:"reason"`
}

// withRedis reads the command line, in which Redis has the given role.
func (c *command) withRedis(ctx context.Context, cmd *ucli.Command, role string, run func(*copyRun) error) (err error) {
	r := &copyRun{c: c, ctx: ctx, cmd: cmd, verb: "skipped", problems: []problemKey{}, terminal: newProgress(c.stderr), logged: c.now()}
	r.Progress, r.Report = r.progress, r.report
	if _, ok := rediscopy.FilePath(cmd.Args().First()); ok && role == "source" || cmd.NArg() > 1 {
		err = r.useFiles()
	} else {
		err = r.useURL(role)
	}
	if err != nil {
		return usagef("%v", err)
	}
	r.Replace = cmd.Bool("replace")
	if r.Filter, err = keyFilter(cmd); err != nil {
		return err
	}
	if r.client, r.raw, err = globalFlags(ctx, cmd); err != nil {
		return err
	}
	if r.node, err = r.client.redisPort(ctx); err != nil {
		return err
	}
	r.Shardkv = rediscopy.Endpoint{
		Addr: r.node.Client, User: r.client.user, Password: r.client.currentPassword(),
		Timeout: time.Duration(r.node.ClientTimeout*float64(time.Second)) + dataDefault,
	}
	r.ModeUnstated = r.node.StandaloneOmitted
	if r.node.ClientTLS {
		r.Shardkv.TLS = r.client.tlsConfig(r.node.Client)
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(copyMemoryLimit))
	}
	defer r.terminal.end()
	err = run(r)
	if errors.Is(err, rediscopy.ErrNotEmpty) {
		return adviseOfFeeds(ctx, cmd, err)
	}
	return err
}

func (r *copyRun) useURL(role string) (err error) {
	cmd := r.cmd
	r.Redis, err = rediscopy.ParseURL(cmd.Args().First())
	if err != nil {
		return err
	}
	if cmd.IsSet("db") {
		return errors.New("--db is for a file: end the URL with /DB instead")
	}
	r.Redis.Password = cmp.Or(r.Redis.Password, os.Getenv("SHARDKV_"+strings.ToUpper(role)+"_PASSWORD"))
	return r.Redis.LoadTLS(cmd.String(role+"-ca"), cmd.String(role+"-cert"), cmd.String(role+"-key"))
}

func (r *copyRun) useFiles() error {
	for _, flag := range []string{"follow", "source-ca", "source-cert", "source-key"} {
		if r.cmd.IsSet(flag) {
			return fmt.Errorf("--%s needs a server: leave it out for a file", flag)
		}
	}
	r.file = &rediscopy.Files{DB: r.cmd.Int("db"), Download: func(ctx context.Context, path string, w io.Writer) error {
		return archive.Download(ctx, path, r.cmd.Bool("instance-role"), w)
	}}
	for i, arg := range r.cmd.Args().Slice() {
		path, ok := rediscopy.FilePath(arg)
		if !ok {
			return fmt.Errorf("argument %d is no file: name one server, or only files", i+1)
		}
		r.file.Paths = append(r.file.Paths, path)
	}
	if r.cmd.IsSet("db") && r.file.DB < 0 {
		return errors.New("--db must be 0 or more")
	}
	return nil
}

func (r *copyRun) importAll() error {
	run := rediscopy.Import
	if r.file != nil {
		run = r.file.Import
	}
	r.StateFile = r.stateFile("import")
	evictions := watchEvictions(r.ctx, r.cmd)
	result, err := run(r.ctx, r.Options)
	if err != nil {
		return r.interrupted(err, "the import is incomplete: run it again")
	}
	return r.finishImport(result, evictions())
}

func (r *copyRun) finishImport(result rediscopy.Result, e evictions) error {
	result.Warnings = append(result.Warnings, e.warnings...)
	if err := r.finish(result, nil); err != nil || r.cmd.Bool("force") {
		return err
	}
	return e.spare(result.Lasting)
}

func (r *copyRun) export() error {
	result, err := rediscopy.Export(r.ctx, r.Options)
	return r.finish(result, r.interrupted(err, "the export is incomplete: run it again with --replace"))
}

func (r *copyRun) interrupted(err error, consequence string) error {
	if err != nil && r.ctx.Err() != nil {
		return errors.New("interrupted; " + consequence)
	}
	return err
}

func (r *copyRun) follow() error {
	var logged time.Time
	r.StateFile = r.stateFile("follow")
	evictions := watchEvictions(r.ctx, r.cmd)
	result, err := rediscopy.Follow(r.ctx, rediscopy.FollowOptions{
		Options: r.Options,
		Warn: func(line string) {
			r.terminal.end()
			r.c.warn([]string{line})
		},
		Stopping: func() { fmt.Fprintln(r.c.stderr, "copying what is left; interrupt again to abort") },
		Lag: func(lag time.Duration, unread int) {
			if r.terminal.end(); r.c.now().Sub(logged) < lagLogInterval {
				return
			}
			logged = r.c.now()
			line := fmt.Sprintf("following, lag %.2f s", lag.Seconds())
			if unread > 0 {
				line += fmt.Sprintf("; keys that change too fast to be read until the writers stop: %d", unread)
			}
			fmt.Fprintln(r.c.stderr, line)
		},
	})
	if err != nil {
		return err
	}
	return r.finishImport(result, evictions())
}

// stateFile is named after the cluster, the source and the filter.
func (r *copyRun) stateFile(kind string) string {
	var s api.Status
	_, _ = r.client.get(r.ctx, "/v1/status", nil, answerTimeout, &s) // else the node stands for its cluster
	dir, _ := os.UserCacheDir()
	source := r.Redis.Name()
	if r.file != nil {
		source = fmt.Sprint(r.file.Paths, r.file.DB)
	}
	name := sha256.Sum256(fmt.Appendf(nil, "%s %s %q", cmp.Or(s.Cluster.ID, r.node.ID), source, r.Filter))
	return filepath.Join(cmp.Or(dir, os.TempDir()), "shardkv", fmt.Sprintf("%s-%x.json", kind, name[:8]))
}

func (r *copyRun) check() error {
	r.verb = "different:"
	run := rediscopy.Check
	if r.file != nil {
		run = r.file.Check
	}
	result, err := run(r.ctx, r.Options)
	if err != nil {
		return r.interrupted(err, "the check is incomplete")
	}
	err = r.print(result.Warnings, fmt.Sprintf("keys: %s compared, %s different\n", number(result.Compared), number(result.Different)), struct {
		rediscopy.Comparison
		Keys []problemKey `json:"different_keys"`
	}{result, r.problems})
	if err == nil && result.Different > 0 {
		return fmt.Errorf("%s of %s keys differ: see their names above", number(result.Different), number(result.Compared))
	} else if err == nil && result.DifferentLibraries > 0 {
		return errors.New("libraries of functions differ: see their names above")
	}
	return err
}

func (r *copyRun) finish(result rediscopy.Result, err error) error {
	if err != nil {
		return err
	}
	text := fmt.Sprintf("keys: %s copied, %s skipped, %s expired or deleted meanwhile\n", number(result.Copied), number(result.Skipped), number(result.Vanished+result.Deleted))
	if result.Libraries+result.SkippedLibraries > 0 {
		text += fmt.Sprintf("libraries of functions: %d copied, %d skipped\n", result.Libraries, result.SkippedLibraries)
	}
	if r.cmd.Bool("follow") {
		text = "caught up; " + text
	}
	err = r.print(result.Warnings, text, struct {
		rediscopy.Result
		Keys []problemKey `json:"skipped_keys"`
	}{result, r.problems})
	switch {
	case err != nil:
		return err
	case result.Skipped > 0:
		return fmt.Errorf("%s of %s keys could not be copied: see the reasons above", number(result.Skipped), number(result.Copied+result.Skipped))
	case result.SkippedLibraries > 0:
		return errors.New("libraries of functions could not be copied: see the reasons above")
	case result.Lossy && !r.cmd.Bool("force"):
		return errors.New("the keys are copied, but libraries or the expiry of hash fields are left out: mend what the warning names and copy again, or add --force to accept that")
	}
	return nil
}

func (r *copyRun) print(warnings []string, text string, object any) error {
	r.terminal.end()
	if r.c.warn(warnings); r.raw {
		return r.c.printJSON(object)
	}
	return r.c.print(text)
}

func (r *copyRun) progress(done, estimate int64) {
	switch t := r.terminal; {
	case t.w != nil && estimate > 0:
		if t.bar == nil {
			t.bar = progressbar.NewOptions64(estimate, progressbar.OptionSetWriter(t.w), progressbar.OptionSetDescription("keys"),
				progressbar.OptionShowCount(), progressbar.OptionSetWidth(30))
		}
		t.bar.ChangeMax64(estimate)
		_ = t.bar.Set64(done) // the copy does not depend on the bar
	case r.c.now().Sub(r.logged) >= copyLogInterval:
		r.logged = r.c.now()
		fmt.Fprintf(r.c.stderr, "%s of about %s keys\n", number(done), number(estimate))
	}
}

func (r *copyRun) report(p rediscopy.Problem) {
	if r.terminal.bar != nil {
		_ = r.terminal.bar.Clear()
	}
	name := fmt.Sprintf("%.200q", p.Key)
	if utf8.RuneCountInString(p.Key) > 200 {
		name += "…"
	}
	if p.DB == rediscopy.Library {
		fmt.Fprintf(r.c.stderr, "%s the library %s: %s\n", r.verb, name, p.Reason)
		return
	}
	fmt.Fprintf(r.c.stderr, "%s %s in database %d: %s\n", r.verb, name, p.DB, p.Reason)
	if len(r.problems) < maxKeysInJSON {
		k := problemKey{DB: p.DB, Key: p.Key, Reason: p.Reason}
		if !utf8.ValidString(p.Key) {
			k.KeyBase64 = []byte(p.Key)
		}
		r.problems = append(r.problems, k)
	}
}
