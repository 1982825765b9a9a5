package cli

import (
	"io"
	"log"
	"log/slog"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"shardkv/internal/base/logqueue"
	"shardkv/node/config"

	ucli "github.com/urfave/cli/v3"
)

// flushWithin is how long the end of the process waits for each output. With closeWithin it stays below 10 s.
const flushWithin = 400 * time.Millisecond

func logFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "log-level", Usage: "log from `LEVEL` on: debug, info, warn or error"},
		&ucli.StringFlag{Name: "log-format", Usage: "log as `FORMAT`: text or json", Value: "text"},
	}
}

// levelFlag returns what --log-level says, nil if it is not given.
func levelFlag(cmd *ucli.Command) (*slog.Level, error) {
	if !cmd.IsSet("log-level") {
		return nil, nil
	}
	level, err := config.ParseLogLevel(cmd.String("log-level"))
	if err != nil {
		return nil, usagef("--log-level: %v", err)
	}
	return &level, nil
}

// queueOutput keeps a node running while its output is not read, or is closed.
func (c *command) queueOutput(cmd *ucli.Command) {
	signal.Ignore(syscall.SIGPIPE)
	c.stdout = queued(cmd, c.stdout)
	c.stderr = queued(cmd, c.stderr)
	log.SetOutput(c.stderr) // for libraries that take no logger
}

func queued(cmd *ucli.Command, out io.Writer) io.Writer {
	return logqueue.New(out, func(dropped int) {
		if direct, err := newLogger(cmd, out, slog.LevelWarn); err == nil {
			direct.Warn("lines were dropped, because this output took no more", "lines", dropped)
		}
	})
}

// flushOutput gives the last lines a moment to be read.
func (c *command) flushOutput() {
	for _, out := range []io.Writer{c.stdout, c.stderr} {
		if queue, ok := out.(*logqueue.Writer); ok {
			queue.Flush(flushWithin)
		}
	}
}

func newLogger(cmd *ucli.Command, out io.Writer, level slog.Leveler) (*slog.Logger, error) {
	o := &slog.HandlerOptions{Level: level}
	switch f := cmd.String("log-format"); strings.ToLower(f) {
	case "text":
		return slog.New(slog.NewTextHandler(out, o)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(out, o)), nil
	default:
		return nil, usagef("--log-format %s: want text or json", clip(f))
	}
}
