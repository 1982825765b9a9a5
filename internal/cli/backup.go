package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/backup/archive"
	"shardkv/internal/base/timespan"
	"shardkv/node/api"

	"github.com/schollz/progressbar/v3"
	ucli "github.com/urfave/cli/v3"
)

const (
	backupPlaces = "A backup is a folder on this host, or s3://BUCKET/PREFIX. For S3, credentials, region and\n" +
		"endpoint come from the AWS_* environment variables and the files in ~/.aws."
	backupLogInterval = 10 * time.Second
)

func (c *command) backup() *ucli.Command {
	create := func(ctx context.Context, cmd *ucli.Command) error {
		return c.runBackup(ctx, cmd, "created", archive.Create)
	}
	return &ucli.Command{Name: "backup", Usage: "create, verify and restore backups", Commands: []*ucli.Command{
		backupCommand("create", "DEST", "save all keys as of one instant, while the cluster serves", create,
			&ucli.BoolFlag{Name: "partial", Usage: "if a group is down, save the other shards and record which are missing"}, skipCachesFlag()),
		backupCommand("follow", "DEST", "keep saving restore points, or at a standby applying them; --addr may list several nodes", c.withRetry(c.followBackup),
			&ucli.GenericFlag{Name: "every", Usage: "save a point every `DURATION`, 1s or more", Value: new(duration(time.Minute)), DefaultText: "1m"},
			&ucli.GenericFlag{Name: "keep", Usage: "keep the points of the last `DURATION`", Value: new(duration(168 * time.Hour)), DefaultText: "168h"},
			&ucli.BoolFlag{Name: "retry", Usage: "do not exit but keep trying, also while no node answers or DEST belongs to another cluster"},
			skipCachesFlag()),
		backupCommand("list", "SRC", "show the restore points, oldest first; needs no cluster", c.listBackup),
		{
			Name: "history", ArgsUsage: "SRC KEY", Usage: "show the restore points at which a key was created, changed or deleted; needs no cluster",
			Description: backupPlaces, Before: arity(2, 2), Action: c.keyHistory,
			Flags: []ucli.Flag{&ucli.IntFlag{Name: "db", Usage: "the key's database `N`"}, instanceRoleFlag()},
		},
		{Name: "unfollow", Usage: "tell the cluster that `backup follow` has ended for good, so that status stops warning", Before: arity(0, 0), Action: c.unfollow},
		c.backupSalvage(),
		backupCommand("verify", "SRC", "check every file of a backup or of all restore points; needs no cluster", c.verifyBackup),
		backupCommand("restore", "SRC", "load a backup or a point into an empty cluster, or with --match into a serving one", c.restoreBackup, restoreFlags()...),
	}}
}

// duration is the value of a flag that also accepts days. Context.Duration reads it.
type duration time.Duration

func (d *duration) String() string { return time.Duration(*d).String() }

func (d *duration) Get() any { return time.Duration(*d) }

func (d *duration) Set(text string) error {
	parsed, err := timespan.Parse(text)
	if err != nil {
		return errors.New("want a duration such as 90s, 10m, 36h or 7d")
	}
	*d = duration(parsed)
	return nil
}

func backupCommand(name, arg, usage string, action ucli.ActionFunc, flags ...ucli.Flag) *ucli.Command {
	flags = append(flags, instanceRoleFlag())
	return &ucli.Command{Name: name, ArgsUsage: arg, Usage: usage, Description: backupPlaces, Flags: flags, Before: arity(1, 1), Action: action}
}

// backupOptions reads what all backup commands share, and whether -o asks for JSON.
func (c *command) backupOptions(ctx context.Context, cmd *ucli.Command) (o archive.Options, bar *backupProgress, raw bool, err error) {
	cl, raw, err := globalFlags(ctx, cmd)
	if err != nil {
		return o, nil, false, err
	}
	o, bar, err = c.storageOptions(cmd)
	o.Post = cl.postBackup
	return o, bar, raw, err
}

// offlineOptions is backupOptions for a command that needs no cluster.
func (c *command) offlineOptions(cmd *ucli.Command) (o archive.Options, bar *backupProgress, raw bool, err error) {
	raw, err = asJSON(cmd)
	if err != nil {
		return o, nil, false, err
	}
	o, bar, err = c.storageOptions(cmd)
	return o, bar, raw, err
}

func skipCachesFlag() ucli.Flag {
	return &ucli.BoolFlag{Name: "skip-caches", Usage: "leave out the keys that a cache may evict"}
}

func instanceRoleFlag() ucli.Flag {
	return &ucli.BoolFlag{Name: "instance-role", Usage: "without other S3 credentials, ask the EC2 instance metadata service"}
}

// storageOptions returns options without a cluster.
func (c *command) storageOptions(cmd *ucli.Command) (o archive.Options, bar *backupProgress, err error) {
	return c.storageOptionsFor(cmd, cmd.Args().First())
}

func (c *command) storageOptionsFor(cmd *ucli.Command, place string) (o archive.Options, bar *backupProgress, err error) {
	storage, err := archive.Open(place, cmd.Bool("instance-role"))
	if err != nil {
		return o, nil, usagef("%v", err)
	}
	bar = &backupProgress{c: c, terminal: newProgress(c.stderr), logged: c.now()}
	o = archive.Options{Storage: storage, Partial: cmd.Bool("partial"), SkipCaches: cmd.Bool("skip-caches"), Progress: bar.show, Warn: bar.warn, Note: bar.note}
	return o, bar, nil
}

type backupFunc func(context.Context, archive.Options) (archive.Summary, error)

func (c *command) runBackup(ctx context.Context, cmd *ucli.Command, done string, run backupFunc) error {
	o, bar, raw, err := c.backupOptions(ctx, cmd)
	if err != nil {
		return err
	}
	s, err := run(ctx, o)
	bar.terminal.end()
	if err != nil {
		return explainInterrupt(ctx, done, err)
	}
	return c.printBackup(done, s, raw)
}

func explainInterrupt(ctx context.Context, done string, err error) error {
	if ctx.Err() == nil {
		return err
	}
	if partial, ok := errors.AsType[archive.PartialError](err); ok {
		partial.Err = errors.New("interrupted; the restore is incomplete")
		return partial
	}
	return fmt.Errorf("interrupted; the backup is not %s: run the same command again", done)
}

func (c *command) printBackup(done string, s archive.Summary, raw bool) error {
	c.warn(backupWarnings(s))
	if raw {
		return c.printJSON(s)
	}
	return c.print(fmt.Sprintf("%s backup %s of %s\nkeys: %s, data: %s, compressed: %s\n",
		done, s.ID, s.FormatTime(), number(s.Keys), size(s.Bytes), size(s.StoredBytes)))
}

func backupWarnings(s archive.Summary) (lines []string) {
	if len(s.MissingShards) > 0 {
		lines = append(lines, fmt.Sprintf("the backup is partial: of %d shards, these are missing: %s", s.Shards, ranges(s.MissingShards)))
	}
	for _, id := range s.Undecided {
		lines = append(lines, fmt.Sprintf("transaction %q may be half applied: its decision is in a missing shard", id))
	}
	return lines
}

// postBackup is archive.Options.Post.
func (c *client) postBackup(ctx context.Context, path string, in, out any) error {
	within := api.BackupBudget + answerTimeout
	if largeKey, ok := in.(*io.SectionReader); ok {
		within += time.Duration(backup.KeysExtraSeconds(largeKey.Size())) * time.Second
	} else if keys, ok := in.([]byte); ok && path == backup.PathKeys {
		within += time.Duration(backup.KeysExtraSeconds(int64(len(keys)))) * time.Second
	}
	err := c.checkFloor(ctx)
	if err == nil {
		_, err = c.do(ctx, http.MethodPost, path, nil, in, within, out)
	}
	refused := new(refusal)
	switch errors.As(err, &refused); {
	case refused.status == http.StatusServiceUnavailable:
		return archive.Transient{Err: err}
	case errors.Is(err, errLost), path == backup.PathKeys && (refused.status == http.StatusGatewayTimeout || errors.As(err, new(*silence))):
		return archive.Transient{Err: err, InDoubt: true}
	}
	return err
}

// backupProgress draws a bar for each phase on a terminal, and prints a line now and then elsewhere.
type backupProgress struct {
	c        *command
	terminal *progress
	phase    string
	logged   time.Time
	began    time.Time // of the point that `follow` is saving or applying
}

func (p *backupProgress) show(at archive.Progress) {
	t, text := p.terminal, at.Phase+" "+size(at.Bytes)
	if at.Phase != p.phase {
		p.phase = at.Phase
		t.end()
	}
	switch {
	case t.w != nil:
		if t.bar == nil {
			t.bar = progressbar.NewOptions64(at.Total, progressbar.OptionSetWriter(t.w), progressbar.OptionSetWidth(30))
		}
		t.bar.Describe(text)
		_ = t.bar.Set64(at.Done) // the work does not depend on the bar
	case p.c.now().Sub(p.logged) >= backupLogInterval:
		p.logged = p.c.now()
		fmt.Fprintf(p.c.stderr, "%s, %s\n", text, percent(at.Done, at.Total))
	}
}

func (p *backupProgress) warn(line string) {
	p.terminal.end()
	p.c.warn([]string{line})
}

// note also ends a piece of work, such as the points that a standby has applied.
func (p *backupProgress) note(line string) {
	p.began = time.Time{}
	p.terminal.end()
	fmt.Fprintln(p.c.stderr, line)
}
