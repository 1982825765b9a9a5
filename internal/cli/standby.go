package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/internal/backup/archive"
	"shardkv/internal/base/timespan"
	"shardkv/internal/standby"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) standby() *ucli.Command {
	promote := backupCommand("promote", "DEST", "apply the remaining restore points, take over DEST and open to clients; also opens a waiting primary, unless it was replaced", c.promote,
		&ucli.BoolFlag{Name: "force", Usage: "although the primary has saved no final point; its later writes are lost"},
		&ucli.BoolFlag{Name: "as-is", Usage: "without DEST, if that is lost too"})
	promote.Before = arity(0, 1)
	return &ucli.Command{Name: "standby", Usage: "keep a second cluster that can take over", Commands: []*ucli.Command{
		{
			Name: "demote", Usage: "close this cluster to clients, and make it a standby", Before: arity(0, 0), Action: c.demote,
			Flags: []ucli.Flag{
				&ucli.BoolFlag{Name: "discard", Usage: "replace all its keys with those of the primary"},
				&ucli.BoolFlag{Name: "force", Usage: "although the other site's files have other users or passwords"},
			},
		},
		promote,
		backupCommand("check", "DEST", "compare every key of a standby with its restore point", c.checkStandby),
		{Name: "open", Usage: "open a primary that waits for `backup follow` after it was down as a whole; unlike `promote DEST`, it does not check the standby", Before: arity(0, 0), Action: c.openPrimary},
		{Name: "forget", Usage: "unregister this primary's standby, so that it never waits", Before: arity(0, 0), Action: c.forgetStandby},
	}}
}

// runStandby runs a command of a standby, which needs a destination if it has an argument. It prints the text, or with -o json the result.
func (c *command) runStandby(ctx context.Context, cmd *ucli.Command, run func(archive.Options) (result any, text string, err error)) error {
	cl, raw, err := globalFlags(ctx, cmd)
	if err != nil {
		return err
	}
	bar := &backupProgress{c: c, terminal: newProgress(c.stderr), logged: c.now()}
	o := archive.Options{Progress: bar.showIfSlow, Warn: bar.warn, Note: bar.note, Post: cl.postBackup}
	if cmd.Args().Present() {
		o.Storage, err = archive.Open(cmd.Args().First(), cmd.Bool("instance-role"))
		if err != nil {
			return usagef("%v", err)
		}
	}
	result, text, err := run(o)
	bar.terminal.end()
	switch {
	case err != nil && ctx.Err() != nil:
		return errors.New("interrupted: run the same command again to go on")
	case err != nil:
		return err
	case raw:
		return c.printJSON(result)
	}
	return c.print(text + "\n")
}

func (c *command) demote(ctx context.Context, cmd *ucli.Command) error {
	return c.runStandby(ctx, cmd, func(o archive.Options) (any, string, error) {
		if !cmd.Bool("force") && !cmd.Bool("discard") {
			if err := archive.CheckUsers(ctx, o); err != nil {
				return nil, "", err
			}
		}
		point, err := archive.Demote(ctx, o, cmd.Bool("discard"))
		if point.IsZero() {
			return standby.Status{}, "this cluster is a standby: `shardkv backup follow DEST` loads it", err
		}
		at := point.Format(archive.TimeLayout)
		return standby.Status{Point: at}, "this cluster is a standby at the point of " + at, err
	})
}

func (c *command) promote(ctx context.Context, cmd *ucli.Command) error {
	asIs := cmd.Bool("as-is")
	if asIs == cmd.Args().Present() {
		return usagef("standby promote takes either DEST or --as-is")
	}
	return c.runStandby(ctx, cmd, func(o archive.Options) (any, string, error) {
		if !asIs {
			p, err := archive.Promote(ctx, o, cmd.Bool("force"))
			return p, promotionText(p), err
		}
		p, err := archive.PromoteAsIs(ctx, o)
		text := promotionText(p)
		if p.WritesLost && !p.HalfApplied {
			text += "\nno point is half applied"
		}
		if p.WritesLost {
			text += "\nusers, caches and notifications were not set, and `shardkv backup follow` needs a new destination unless this cluster has saved the last point"
		}
		if !p.AlreadyOpen {
			text += "\ndo not promote the other site: the destination does not show that this cluster is open, so even a promotion without --force may succeed"
		}
		return p, text, err
	})
}

func promotionText(p archive.Promotion) string {
	text := "this cluster is the primary"
	at := p.Point.Format(archive.TimeLayout)
	switch {
	case p.AlreadyOpen:
		text += " already"
	case p.WritesLost && p.Point.IsZero():
		text += ", with the keys that it had, since it has applied no whole point"
	case p.WritesLost:
		text += fmt.Sprintf("\nthe old primary's writes after %s are lost; keep clients away from it", at)
	case !p.Point.IsZero():
		text += ", with all writes up to the point of " + at
	}
	if p.HalfApplied {
		text += "\na later point is half applied: keys may be newer than others, incomplete or missing"
	}
	return text
}

func (c *command) checkStandby(ctx context.Context, cmd *ucli.Command) error {
	return c.runStandby(ctx, cmd, func(o archive.Options) (any, string, error) {
		s, err := archive.CheckStandby(ctx, o)
		return s, fmt.Sprintf("the standby equals the point of %s, keys: %s", s.FormatTime(), number(s.Keys)), err
	})
}

func (c *command) openPrimary(ctx context.Context, cmd *ucli.Command) error {
	return c.runStandby(ctx, cmd, func(o archive.Options) (any, string, error) {
		opened, err := archive.OpenUnconfirmed(ctx, o)
		text := "this cluster is open already"
		if opened {
			text = "this cluster is open: if its standby was promoted, both now take writes until `shardkv backup follow` runs here"
		}
		return map[string]bool{"already_open": !opened}, text, err
	})
}

func (c *command) forgetStandby(ctx context.Context, cmd *ucli.Command) error {
	return c.runStandby(ctx, cmd, func(o archive.Options) (any, string, error) {
		had, err := archive.Forget(ctx, o)
		text := "no standby is registered"
		if had {
			text = "the standby is forgotten, and this cluster is open: stop the standby's `shardkv backup follow`, or it registers again; " +
				"but if it was promoted, both now take writes until `backup follow` runs here"
		}
		return map[string]bool{"forgotten": had}, text, err
	})
}

// standbyText is the line of `status` for a standby.
func standbyText(s *standby.Status, leaderless bool) string {
	switch {
	case s == nil:
		return ""
	case s.Unconfirmed:
		return "primary, closed to clients until `shardkv backup follow` confirms it\n"
	case leaderless:
		return "standby, closed to clients, point unknown while a group has no leader\n"
	case s.Point == "" && s.Progress != "":
		return "standby, closed to clients, loading a point: " + s.Progress + "\n"
	case s.Point == "":
		return "standby, closed to clients, without a whole point\n"
	}
	return fmt.Sprintf("standby at the point of %s, %s behind\n", s.Point, timespan.Format(time.Duration(s.LagSeconds)*time.Second))
}
