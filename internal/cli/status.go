package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/base/timespan"
	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
	"golang.org/x/term"
)

const watchEvery = time.Second

func (c *command) status() *ucli.Command {
	return &ucli.Command{
		Name:  "status",
		Usage: "the whole cluster at a glance, what is wrong first",
		Flags: []ucli.Flag{
			&ucli.BoolFlag{Name: "watch", Usage: "repeat every second, until interrupted"},
			&ucli.BoolFlag{Name: "check", Usage: "exit with status 3 where the cluster works but something is degraded"},
		},
		Before: arity(0, 0),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			if cmd.Bool("watch") && cmd.Bool("check") {
				return usagef("status takes --watch or --check, not both")
			}
			if cmd.Bool("watch") {
				return c.watchStatus(ctx, cmd)
			}
			var st api.Status
			if err := show(c, ctx, cmd, "/v1/status", nil, func(s api.Status) string { return statusText(s, c.now()) }, &st); err != nil {
				return err
			}
			if !cmd.Bool("check") {
				return nil
			}
			return checkStatus(st)
		},
	}
}

// checkStatus: the problems are printed already, so only a cluster that serves
// nobody adds a line.
func checkStatus(st api.Status) error {
	switch {
	case !st.Works():
		return errors.New("the cluster serves no client: no group in the config has a leader")
	case len(st.Problems) > 0:
		return errDegraded
	}
	return nil
}

func (c *command) watchStatus(ctx context.Context, cmd *ucli.Command) error {
	clear := ""
	if f, ok := c.stdout.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		clear = "\x1b[H\x1b[2J"
	}
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for first := true; ; first = false {
		err := c.print(clear)
		if err == nil {
			err = show(c, ctx, cmd, "/v1/status", nil, func(s api.Status) string {
				return statusText(s, c.now()) + "\n"
			}, new(api.Status))
		}
		switch {
		case ctx.Err() != nil:
			return nil // interrupted, as is meant
		case err != nil && first:
			return err
		case err != nil: // the node may come back
			fmt.Fprintln(c.stderr, "shardkv: "+oneLine(err.Error()))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// statusText is the page that `status` prints.
func statusText(s api.Status, now time.Time) string {
	var b strings.Builder
	b.WriteString(headline(s) + "\n")
	for _, p := range s.Problems {
		b.WriteString("  ! " + p + "\n")
	}
	for _, w := range s.Warnings {
		b.WriteString("  warning: " + w + "\n")
	}
	id := s.Cluster.ID
	if id == "" {
		id = "not formed"
	}
	fmt.Fprintf(&b, "\ncluster %s (%s), %s shards, config %d, version %d\n", s.Cluster.Name, id, number(s.Cluster.Shards), s.Config.Num, s.Cluster.Version)
	leaderless := slices.ContainsFunc(s.Groups, func(g api.Group) bool { return g.InConfig && g.Leader == "" })
	b.WriteString(standbyText(s.Standby, leaderless))
	if last, err := time.Parse(time.RFC3339, s.LastBackup); err == nil {
		fmt.Fprintf(&b, "last backup %s, %s ago\n", s.LastBackup, timespan.Format(max(now.Sub(last), 0).Truncate(time.Second)))
	}
	if masters := s.SentinelMasters; len(masters) == 1 {
		fmt.Fprintf(&b, "Sentinel clients use %s\n", masters[0])
	} else if len(masters) > 1 {
		fmt.Fprintf(&b, "Sentinel clients are spread over %s\n", strings.Join(masters, ", "))
	}
	b.WriteString("\nCTRLER\n" + raftText(s.Ctrler))
	b.WriteString("\nGROUPS\n" + groupsText(s.Groups))
	b.WriteString("\nMEMBERS\n" + membersText(s.Members))
	if len(s.Feeds) > 0 {
		b.WriteString("\nFEEDS\n" + feedsText(s.Feeds))
	}
	if len(s.Plan) > 0 {
		b.WriteString("\nPLAN\n" + planText(s.Plan))
	}
	if len(s.Migrations) > 0 {
		b.WriteString("\nMIGRATIONS\n" + migrationsText(s.Migrations, now, len(s.Plan) > 0))
	}
	return b.String()
}

// headline is the first line. Shards on the move are no problem, but commands on
// them may wait, so nobody should have to look for them.
func headline(s api.Status) string {
	line := "all is well"
	if n := len(s.Problems); n > 0 {
		line = plural(n, "problem")
	}
	if n := len(s.Warnings); n > 0 {
		line += ", " + plural(n, "warning")
	}
	if n := len(s.Plan); n > 0 && s.Plan[0].Kind != adminapi.Unknown {
		line += ", " + plural(n, "step") + " planned"
	}
	if n := len(s.Migrations); n > 0 {
		line += ", " + plural(n, "shard") + " on the move"
	}
	if s.PlanBytesLeft > 0 {
		line += ", " + leftText(s)
	}
	return line
}

func raftText(r api.Ctrler) string {
	t := newTable("NODE", "ROLE", "STATE", ">APPLIED")
	for _, s := range r.Servers {
		role := "non-voter"
		if s.Voter {
			role = "voter"
		}
		if s.Leader {
			role = "leader"
		}
		t.row(s.Node, role, upDown(s.Alive), orUnknown(number(s.Applied), !s.Alive))
	}
	return t.String()
}

func upDown(alive bool) string {
	if alive {
		return "up"
	}
	return "DOWN"
}
