package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/base/timespan"
	"shardkv/internal/diag"
	"shardkv/internal/kv"

	ucli "github.com/urfave/cli/v3"
)

// localTime is a form that `backup restore --at` takes too.
const localTime = time.DateTime

func countFlag(count int, what string) ucli.Flag {
	return &ucli.IntFlag{Name: "count", Usage: "list up to `N` " + what, Value: count}
}

// diagnose fetches an answer of package diag. It adds --count and --db, if the command has them.
func diagnose[T any](ctx context.Context, cmd *ucli.Command, path string, query url.Values) (answer T, raw bool, err error) {
	if count := cmd.Int("count"); count != 0 || cmd.IsSet("count") {
		if count < 1 || count > diag.MaxCount {
			return answer, false, usagef("--count %d: want 1 to %d", count, diag.MaxCount)
		}
		query.Set("count", strconv.Itoa(count))
	}
	if db := cmd.Int("db"); cmd.IsSet("db") {
		if db < 0 || db >= kv.Databases {
			return answer, false, usagef("--db %d: want 0 to %d", db, kv.Databases-1)
		}
		query.Set("db", strconv.Itoa(db))
	}
	cl, raw, err := globalFlags(ctx, cmd)
	if err == nil {
		_, err = cl.get(ctx, path, query, diag.Budget+answerTimeout, &answer)
	}
	return answer, raw, err
}

// printList prints a list that all nodes have added to, and warns of what it lacks.
func printList[T any](c *command, list diag.List[T], raw bool, empty, text string) error {
	if len(list.Unanswered) > 0 {
		c.warn([]string{"nothing is listed of " + readable(strings.Join(list.Unanswered, ", ")) + ": no answer"})
	}
	if list.OwnOnly {
		c.warn([]string{"what other users did is left out: that takes an admin who may read all keys"})
	}
	switch {
	case raw:
		return c.printJSON(list.Items)
	case len(list.Items) == 0:
		return c.print(empty + "\n")
	}
	return c.print(text)
}

func (c *command) slowlog() *ucli.Command {
	return &ucli.Command{
		Name:   "slowlog",
		Usage:  "the slowest of the commands in the slow logs of all nodes, and who sent them",
		Flags:  []ucli.Flag{countFlag(diag.DefaultCount, "commands")},
		Before: arity(0, 0),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			list, raw, err := diagnose[diag.List[diag.SlowCommand]](ctx, cmd, "/v1/slowlog", url.Values{})
			if err != nil {
				return err
			}
			return printList(c, list, raw, "no slow commands", slowlogText(list.Items))
		},
	}
}

func slowlogText(commands []diag.SlowCommand) string {
	t := newTable(">MS", "TIME", "NODE", "CLIENT", "NAME", "USER", "COMMAND")
	for _, c := range commands {
		took := strconv.FormatFloat(float64(c.Duration)/1000, 'f', 1, 64)
		text := diag.Cut(c.Command, maxShownKey)
		if text != c.Command {
			text += "…"
		}
		t.row(took, c.Time.Local().Format(localTime), readable(c.Node), c.Client, readable(cmp.Or(c.Name, "-")), readable(c.User), readable(text))
	}
	return t.String()
}

func (c *command) clients() *ucli.Command {
	return &ucli.Command{
		Name:  "clients",
		Usage: "the busiest connections of all nodes, measured for a second",
		Flags: []ucli.Flag{
			countFlag(diag.DefaultCount, "connections"),
			&ucli.StringFlag{Name: "sort", Usage: "order by `RATE`: commands or bytes", Value: "commands"},
		},
		Before: arity(0, 0),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			order := cmd.String("sort")
			if order != "commands" && order != "bytes" {
				return usagef("--sort %s: want commands or bytes", clip(order))
			}
			all, raw, err := diagnose[diag.Clients](ctx, cmd, "/v1/clients", url.Values{"sort": {order}})
			if err != nil {
				return err
			}
			return printList(c, all.List, raw, "no clients", clientsText(all))
		},
	}
}

func clientsText(all diag.Clients) string {
	sources := newTable(">COMMANDS/S", ">BYTES/S", ">CONNECTIONS", "HOST", "USER")
	for _, s := range all.Sources {
		sources.row(number(s.CommandRate), size(s.ByteRate), number(s.Connections), s.Host, readable(s.User))
	}
	t := newTable(">COMMANDS/S", ">BYTES/S", ">COMMANDS", ">MEMORY", "NODE", "ADDR", "NAME", "USER", "LAST")
	for _, c := range all.Items {
		t.row(number(c.CommandRate), size(c.ByteRate), number(c.Commands), size(c.Memory),
			readable(c.Node), c.Addr, readable(cmp.Or(c.Name, "-")), readable(c.User), c.LastCommand)
	}
	text := sources.String() + "\n" + t.String()
	if len(all.Items) < all.Connections {
		text += fmt.Sprintf("\n%s of %s connections; --sort and --count show others\n", number(len(all.Items)), number(all.Connections))
	}
	return text
}

func (c *command) events() *ucli.Command {
	return &ucli.Command{
		Name:   "events",
		Usage:  "what has happened: elections, hosts, rebuilds, moves, disks, upgrades, admin actions and flushes",
		Flags:  []ucli.Flag{&ucli.StringFlag{Name: "since", Usage: "go back by `DURATION`, such as 90m or 7d", Value: "24h"}},
		Before: arity(0, 0),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			since := cmd.String("since")
			if age, err := timespan.Parse(since); err != nil || age <= 0 {
				return usagef("--since %s: want a duration, such as 90m or 7d", clip(since))
			}
			list, raw, err := diagnose[diag.List[diag.Event]](ctx, cmd, "/v1/events", url.Values{"since": {since}})
			if err != nil {
				return err
			}
			return printList(c, list, raw, "no events in the last "+since, eventsText(list.Items))
		},
	}
}

func eventsText(events []diag.Event) string {
	t := newTable("TIME", "KIND", "NODE", "EVENT")
	for _, e := range events {
		t.row(e.Time.Local().Format(localTime), readable(string(e.Kind)), readable(e.Node), readable(e.Text))
	}
	return t.String()
}
