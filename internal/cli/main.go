package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"shardkv/node"
	"shardkv/node/config"

	ucli "github.com/urfave/cli/v3"
)

// Exit statuses.
const (
	exitDone     = 0
	exitFailed   = 1 // the cluster said no or could not be reached
	exitUsage    = 2
	exitDegraded = 3 // status --check and node ok-to-stop
)

// usageError is a command line, or a configuration file, that cannot work.
type usageError struct{ text string }

func (e *usageError) Error() string { return e.text }

func usagef(format string, args ...any) error { return &usageError{fmt.Sprintf(format, args...)} }

// errDegraded ends status --check with its exit status; the problems are printed.
var errDegraded = errors.New("the cluster is degraded")

// Main runs one command line, args[0] being the program's name, and returns the
// exit status.
func Main(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	c := &command{stdin: stdin, stdout: stdout, stderr: stderr, now: time.Now, runNode: node.Serve, runCluster: node.Dev}
	return c.main(args)
}

// command is what one run of the program works with.
type command struct {
	stdin          io.Reader
	stdout, stderr io.Writer
	now            func() time.Time

	// What serve and dev run until the context ends, so that their flags, signals and
	// exit statuses are tested without it.
	runNode    func(context.Context, config.Config, *slog.Logger, node.Reload) error
	runCluster func(context.Context, node.DevOptions, io.Writer) error
}

func (c *command) main(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	defer c.flushOutput()
	app := c.app()
	args, err := arrange(app, args)
	if err == nil {
		err = app.Run(ctx, args)
	}
	return c.report(err)
}

// report says what went wrong, in one line, and returns the exit status.
func (c *command) report(err error) int {
	switch {
	case err == nil:
		return exitDone
	case errors.Is(err, errDegraded):
		return exitDegraded
	}
	status := exitFailed
	if u := new(usageError); errors.As(err, &u) {
		status = exitUsage
	}
	if errors.As(err, new(*notPermitted)) {
		status = exitDegraded
	}
	fmt.Fprintln(c.stderr, "shardkv: "+oneLine(err.Error()))
	return status
}

// warn says what somebody has to look after, though the command went well.
func (c *command) warn(lines []string) {
	for _, line := range lines {
		fmt.Fprintln(c.stderr, "shardkv: warning: "+oneLine(line))
	}
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

// app is the tree of commands.
func (c *command) app() *ucli.Command {
	app := &ucli.Command{
		Name:            "shardkv",
		Usage:           "a sharded, linearizable key-value store that speaks the Redis protocol",
		Writer:          c.stdout,
		ErrWriter:       c.stderr,
		HideHelpCommand: true,
		HideVersion:     true,
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "addr", Usage: "http address `HOST[:PORT]` of any node (environment: SHARDKV_ADDR)", Value: defaultAddr},
			&ucli.StringFlag{Name: "ca", Usage: "speak TLS and trust the authorities in `FILE` (environment: SHARDKV_CA)"},
			&ucli.StringFlag{Name: "config", Usage: "take this host's address, the CA and an admin's login from a node's `FILE`"},
			&ucli.StringFlag{Name: "output", Aliases: []string{"o"}, Usage: "print `FORMAT`: table or json", Value: "table"},
		},
		Commands: []*ucli.Command{
			c.initCluster(), c.initSecrets(), c.serve(), c.dev(), c.status(), c.members(), c.groups(), c.shards(), c.hotkeys(), c.migrations(), c.config(), c.locate(),
			c.space(), c.inspect(), c.slowlog(), c.clients(), c.events(),
			c.group(), c.ctrler(), c.verify(), c.get(), c.set(), c.append(), c.del(), c.node(), c.rebalance(), c.cache(), c.feed(), c.upgrade(), c.backup(), c.standby(), c.importRedis(), c.exportRedis(), c.tls(), c.check(), c.completion(), c.version(),
		},
		Action:         func(context.Context, *ucli.Command) error { return usagef("no command; `shardkv --help` lists them") },
		OnUsageError:   badFlagValue,
		ExitErrHandler: func(context.Context, *ucli.Command, error) {},
	}
	each(app.Commands, func(cmd *ucli.Command) {
		cmd.HideHelpCommand = true // else `get help` would not read a key
		for _, f := range cmd.Flags {
			if b, ok := f.(*ucli.BoolFlag); ok {
				b.HideDefault = true
			}
		}
		if cmd.Action == nil {
			name := cmd.Name
			cmd.Action = func(context.Context, *ucli.Command) error {
				return usagef("%s needs one of its commands; `shardkv %s --help` lists them", name, name)
			}
		}
	})
	return app
}

// badFlagValue makes a usage error of the library's, without the names of Go functions.
func badFlagValue(_ context.Context, _ *ucli.Command, err error, _ bool) error {
	if what, _, isNumber := strings.Cut(err.Error(), ": strconv."); isNumber {
		return usagef("%s: want a whole number in the flag's range", what)
	}
	return usagef("%v", err)
}

func each(cmds []*ucli.Command, visit func(*ucli.Command)) {
	for _, cmd := range cmds {
		visit(cmd)
		each(cmd.Commands, visit)
	}
}

// trimmed lets a flag that takes a list accept "a, b".
var trimmed = ucli.StringConfig{TrimSpace: true}

// arity is want as a check before the action.
func arity(least, most int) ucli.BeforeFunc {
	return func(ctx context.Context, cmd *ucli.Command) (context.Context, error) {
		return ctx, want(cmd, least, most)
	}
}

// want checks the number of arguments; most < 0 means any number.
func want(cmd *ucli.Command, least, most int) error {
	n := cmd.NArg()
	if n >= least && (most < 0 || n <= most) {
		return nil
	}
	takes := fmt.Sprint(least)
	switch {
	case least == 0 && most == 0:
		takes = "no argument"
	case most < 0:
		takes = fmt.Sprintf("%d or more arguments", least)
	case least != most && most == 1:
		takes = "at most one argument"
	case least != most:
		takes = fmt.Sprintf("%d to %d arguments", least, most)
	case least == 1:
		takes = "one argument"
	default:
		takes += " arguments"
	}
	name := strings.TrimPrefix(cmd.FullName(), "shardkv ")
	return usagef("%s takes %s, got %d; usage: shardkv %s", name, takes, n, strings.TrimSpace(name+" "+cmd.ArgsUsage))
}

// asJSON reads the -o flag.
func asJSON(cmd *ucli.Command) (bool, error) {
	switch o := cmd.String("output"); strings.ToLower(o) {
	case "json":
		return true, nil
	case "table":
		return false, nil
	default:
		return false, usagef("-o %s: want table or json", o)
	}
}
