package cli

import (
	"context"
	"log/slog"

	"shardkv/node"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) dev() *ucli.Command {
	return &ucli.Command{
		Name:  "dev",
		Usage: "run a whole cluster in this process, without a file or set-up",
		Flags: append([]ucli.Flag{
			&ucli.IntFlag{Name: "nodes", Usage: "number of nodes", Value: 3},
			&ucli.IntFlag{Name: "groups", Usage: "number of groups, each on every node", Value: 3},
			&ucli.IntFlag{Name: "replicas", Usage: "voters of the ctrler and of each group", Value: 3},
			&ucli.IntFlag{Name: "shards", Usage: "number of shards", Value: 256},
			&ucli.DurationFlag{Name: "grow", Usage: "use automatic roles in three zones: start with --replicas nodes, and add one every `DURATION` up to --nodes", DefaultText: "off"},
			&ucli.StringFlag{Name: "data-dir", Usage: "keep the data in `DIR`", DefaultText: "a temporary folder, removed at the end"},
			&ucli.IntFlag{Name: "client-port", Usage: "Redis port of the first node; node i has client, peer, gossip and http at PORT + 10·i + 0, 1, 2, 3", Value: 7379},
		}, logFlags()...),
		Before: arity(0, 0),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			o, err := readDev(cmd)
			if err != nil {
				return err
			}
			level, err := levelFlag(cmd)
			if err != nil {
				return err
			}
			if level == nil {
				level = new(slog.Level)
				*level = slog.LevelWarn // what a person at a terminal needs to see
			}
			c.queueOutput(cmd)
			log, err := newLogger(cmd, c.stderr, *level)
			if err != nil {
				return err
			}
			o.Log = log
			ignoreHangups(ctx, log)
			return closing(ctx, log, func(ctx context.Context) error { return c.runCluster(ctx, o, c.stdout) })
		},
	}
}

func readDev(cmd *ucli.Command) (node.DevOptions, error) {
	o := node.DevOptions{
		Nodes: cmd.Int("nodes"), Groups: cmd.Int("groups"), Replicas: cmd.Int("replicas"), Shards: cmd.Int("shards"),
		DataDir: cmd.String("data-dir"), ClientPort: cmd.Int("client-port"), Grow: cmd.Duration("grow"),
	}
	if cmd.IsSet("grow") && o.Grow <= 0 {
		return o, usagef("--grow %v: want more than nothing, such as 20s", o.Grow)
	}
	if cmd.IsSet("grow") && cmd.IsSet("groups") {
		return o, usagef("dev takes --grow or --groups, not both: with automatic roles the cluster chooses its groups")
	}
	if cmd.IsSet("data-dir") && o.DataDir == "" {
		return o, usagef("--data-dir is empty: want the path of a directory, or leave it out")
	}
	if !cmd.IsSet("replicas") && o.Nodes < o.Replicas {
		o.Replicas = o.Nodes // `dev --nodes 1` is meant to work
	}
	if err := o.Validate(); err != nil {
		return o, usagef("%v", err)
	}
	return o, nil
}

func ignoreHangups(ctx context.Context, log *slog.Logger) {
	signals := hangups()
	go func() {
		for {
			select {
			case <-signals:
				log.Warn("SIGHUP is ignored: dev has no file to reload; end it with SIGTERM")
			case <-ctx.Done():
				return
			}
		}
	}()
}
