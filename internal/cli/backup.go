package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"shardkv/internal/backup/archive"
	"shardkv/node/api"

	"github.com/schollz/progressbar/v3"
	ucli "github.com/urfave/cli/v2"
)

const (
	backupPlaces = "A backup is a folder on this host, or s3://BUCKET/PREFIX. For S3, credentials, region and\n" +
		"endpoint come from the AWS_* environment variables and the files in ~/.aws."
	backupLogInterval = 10 * time.Second
)

func (c *command) backup() *ucli.Command {
	sub := func(name, arg, usage, done string, run backupFunc, flags ...ucli.Flag) *ucli.Command {
		flags = append(flags, &ucli.BoolFlag{Name: "instance-role", Usage: "without other S3 credentials, ask the EC2 instance metadata service"})
		return &ucli.Command{
			Name: name, ArgsUsage: arg, Usage: usage, Description: backupPlaces, Flags: flags, Before: arity(1, 1),
			Action: func(ctx *ucli.Context) error { return c.runBackup(ctx, done, run) },
		}
	}
	return &ucli.Command{Name: "backup", Usage: "create, verify and restore backups", Subcommands: []*ucli.Command{
		sub("create", "DEST", "save all keys as of one instant, while the cluster serves", "created", archive.Create,
			&ucli.BoolFlag{Name: "partial", Usage: "if a group is down, save the other shards and record which are missing"}),
		sub("verify", "SRC", "check every file of a backup; needs no cluster", "verified", archive.Verify),
		sub("restore", "SRC", "load a backup into a cluster without keys, or go on after an interruption", "restored", archive.Restore),
	}}
}

type backupFunc func(context.Context, archive.Options) (archive.Summary, error)

func (c *command) runBackup(ctx *ucli.Context, done string, run backupFunc) error {
	cl, raw, err := globalFlags(ctx)
	if err != nil {
		return err
	}
	storage, err := archive.Open(ctx.Args().First(), ctx.Bool("instance-role"))
	if err != nil {
		return usagef("%v", err)
	}
	bar := &backupProgress{c: c, terminal: newProgress(c.stderr), logged: c.now()}
	s, err := run(ctx.Context, archive.Options{Storage: storage, Post: cl.postBackup, Partial: ctx.Bool("partial"), Progress: bar.show, Warn: bar.warn})
	bar.terminal.end()
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("interrupted; the backup is not %s: run the same command again", done)
	} else if err != nil {
		return err
	}
	c.warn(backupWarnings(s))
	if raw {
		return c.printJSON(s)
	}
	return c.print(fmt.Sprintf("%s backup %s of %s\nkeys: %s, data: %s, compressed: %s\n",
		done, s.ID, s.Time.Format(time.RFC3339), number(s.Keys), size(s.Bytes), size(s.StoredBytes)))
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
	_, err := c.do(ctx, http.MethodPost, path, nil, in, api.BackupBudget+answerTimeout, out)
	refused := new(refusal)
	switch errors.As(err, &refused); {
	case refused.status == http.StatusNotFound:
		return fmt.Errorf("%s runs a release without backups: upgrade every node, then run shardkv upgrade finalize", c.addr)
	case refused.status == http.StatusServiceUnavailable, errors.Is(err, errLost):
		return archive.Transient{Err: err}
	}
	return err
}

// backupProgress draws a bar for each phase on a terminal, and prints a line now and then elsewhere.
type backupProgress struct {
	c        *command
	terminal *progress
	phase    string
	logged   time.Time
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
