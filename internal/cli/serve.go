package cli

import (
	"context"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"shardkv/node"
	"shardkv/node/config"

	ucli "github.com/urfave/cli/v3"
)

// closeWithin is how long a node may take to close after a signal: the promise
// is 10 s, and all that was acknowledged is on disk anyway.
const closeWithin = 9 * time.Second

func (c *command) serve() *ucli.Command {
	return &ucli.Command{
		Name:      "serve",
		Usage:     "run one node until SIGTERM or SIGINT; SIGHUP reloads certificates, users, keys, connection settings and the pull rate",
		ArgsUsage: "--config FILE",
		Flags: append([]ucli.Flag{
			&ucli.StringFlag{Name: "config", Usage: "configuration `FILE` (TOML); config.example.toml shows every key"},
			&ucli.BoolFlag{Name: "reset-if-drained", Usage: "join as a new node if the data directory is that of a drained one"},
		}, logFlags()...),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			if err := want(cmd, 0, 0); err != nil {
				return err
			}
			if cmd.String("config") == "" {
				return usagef("serve needs --config FILE; `shardkv dev` runs a cluster without one")
			}
			level, err := levelFlag(cmd)
			if err != nil {
				return err
			}
			c.queueOutput(cmd)
			for {
				if err := c.serveFile(ctx, cmd, cmd.String("config"), level); err != errNewAddress {
					return err
				}
			}
		},
	}
}

// serveFile runs a node until it ends, or has closed for errNewAddress.
func (c *command) serveFile(ctx context.Context, cmd *ucli.Command, file string, level *slog.Level) error {
	addresses := hostAddresses()
	here := config.ThisHost()
	// Only serve knows that the file is for this host. Names are judged once they resolve.
	here.Lacks = func(host string) bool { return !isName(host) && config.Lacks(host) }
	reload := reloadOnHangup(file, here, level)
	cfg, err := reload.Load()
	if err != nil {
		return err
	}
	cfg.ResetIfDrained = cmd.Bool("reset-if-drained")
	warnings, err := checkSecurity(file, cfg)
	if err != nil {
		return err
	}
	reload.Level.Set(cfg.LogLevel)
	log, err := newLogger(cmd, c.stderr, reload.Level)
	if err != nil {
		return err
	}
	if w := cfg.Warning(); w != "" {
		log.Warn(w, "file", file)
	}
	for _, w := range warnings {
		log.Warn(w, "file", file)
	}
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	if cfg.Gossip.PreferSeedNetwork {
		go func() { stop(awaitSeedNetwork(running, file, cfg, addresses, log)) }()
	}
	err = closing(running, log, func(ctx context.Context) error {
		err := awaitNames(ctx, cfg, net.DefaultResolver.LookupHost, log)
		if ctx.Err() != nil {
			return nil
		}
		if err == nil {
			here.Lacks = config.Lacks
			_, err = cfg.Complete(here)
		}
		if err != nil {
			return usagef("%s: %v", file, err)
		}
		return c.runNode(ctx, cfg, log, reload)
	})
	if err == nil && ctx.Err() == nil {
		return context.Cause(running)
	}
	return err
}

// reloadOnHangup has file read again at each SIGHUP. A level from --log-level outranks the file's.
func reloadOnHangup(file string, here config.Host, level *slog.Level) node.Reload {
	return node.Reload{Signal: hangups(), Level: new(slog.LevelVar), Load: func() (config.Config, error) {
		cfg, err := loadConfig(file, here)
		if level != nil {
			cfg.LogLevel = *level
		}
		return cfg, err
	}}
}

// hangups catches SIGHUP until the process ends.
func hangups() <-chan os.Signal {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	return signals
}

// closing runs until ctx ends and then gives it a bounded time to close. What
// is still open by then is closed by the end of the process, as kill -9 would.
func closing(ctx context.Context, log *slog.Logger, run func(context.Context) error) error {
	done := make(chan error, 1)
	go func() { done <- run(ctx) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(closeWithin):
		log.Warn("closing took too long: ending the process", "bound", closeWithin)
		return nil
	}
}
