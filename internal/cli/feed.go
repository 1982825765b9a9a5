package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/base/timespan"
	"shardkv/internal/settings"
	"shardkv/node/config"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) feed() *ucli.Command {
	return &ucli.Command{
		Name:  "feed",
		Usage: "have the cluster fill a stream with the changes of some keys",
		Commands: []*ucli.Command{{
			Name:      "create",
			Usage:     "start a feed in the stream KEY, or change its --keep and --size",
			ArgsUsage: "KEY",
			Flags: []ucli.Flag{
				matchFlag("record the keys that match `PATTERN`"),
				&ucli.IntFlag{Name: "db", Usage: "record keys of database `N`"},
				&ucli.IntFlag{Name: "stream-db", Usage: "keep the stream in database `N`", DefaultText: "--db"},
				&ucli.StringSliceFlag{Name: "events", Usage: "record only the keyspace events `NAME,...`", DefaultText: "all"},
				&ucli.StringFlag{Name: "keep", Usage: "remove entries that are older than `DURATION`", DefaultText: "24h"},
				&ucli.StringFlag{Name: "size", Usage: "remove the oldest entries beyond `SIZE`", DefaultText: "1GiB"},
			},
			Before: arity(1, 1),
			Action: c.createFeed,
		}, {
			Name:      "drop",
			Usage:     "end a feed; its stream stays",
			ArgsUsage: "KEY",
			Before:    arity(1, 1),
			Action:    c.dropFeed,
		}, listing(c, "list", "each feed's settings, lag and resets", adminapi.PathFeeds, feedsText)},
	}
}

func (c *command) createFeed(ctx context.Context, cmd *ucli.Command) error {
	spec, err := feedFlags(cmd)
	if err != nil {
		return err
	}
	return post(c, ctx, cmd, adminapi.PathFeedCreate, spec, orderTimeout, func(f settings.FeedSpec) (string, []string) {
		return fmt.Sprintf("the feed %s records, and keeps up to %s and %s in database %d\n", readable(f.Key), secondsText(f.KeepSeconds), size(f.Size), *f.StreamDB), nil
	})
}

func feedFlags(cmd *ucli.Command) (settings.FeedSpec, error) {
	spec := settings.FeedSpec{Key: cmd.Args().First(), Match: cmd.StringSlice("match"), DB: cmd.Int("db"), Events: cmd.StringSlice("events")}
	if cmd.IsSet("stream-db") {
		spec.StreamDB = new(cmd.Int("stream-db"))
	}
	if cmd.IsSet("keep") {
		keep, err := timespan.Parse(cmd.String("keep"))
		if err != nil || keep <= 0 {
			return spec, usagef("--keep %q: want a duration from 1s to 100 years, such as 24h or 7d", clip(cmd.String("keep")))
		}
		spec.KeepSeconds = keep.Seconds()
	}
	if cmd.IsSet("size") {
		space, err := config.ParseSpace(cmd.String("size"))
		if err != nil || space.Bytes <= 0 {
			return spec, usagef("--size %q: want a whole number with a unit, from 1KiB to 1PiB, such as 1GiB", clip(cmd.String("size")))
		}
		spec.Size = space.Bytes
	}
	if _, err := spec.Parse(); err != nil {
		return spec, usagef("%v", err)
	}
	return spec, nil
}

func (c *command) dropFeed(ctx context.Context, cmd *ucli.Command) error {
	key, err := keyOf(cmd.Args().First())
	if err != nil {
		return err
	}
	return post(c, ctx, cmd, adminapi.PathFeedDrop, adminapi.FeedKey{Key: key}, orderTimeout, func(adminapi.FeedKey) (string, []string) {
		return fmt.Sprintf("the feed %s is dropped, and its stream stays\n", readable(key)), nil
	})
}

func feedsText(feeds []adminapi.Feed) string {
	if len(feeds) == 0 {
		return "there is no feed\n"
	}
	t := newTable("KEY", ">STREAM DB", ">DB", "MATCH", "EVENTS", ">KEEP", ">SIZE", ">ENTRIES", ">RESETS", ">BACKLOG", ">LAG", ">ID")
	for _, f := range feeds {
		var match []string
		for _, pattern := range f.Match {
			match = append(match, keyCell(pattern, ""))
		}
		events := "all"
		if len(f.Events) > 0 {
			events = strings.Join(f.Events, ",")
		}
		hidden := f.Key == ""
		t.row(orUnknown(keyCell(f.Key, ""), hidden), strconv.Itoa(*f.StreamDB), strconv.Itoa(f.DB), orUnknown(strings.Join(match, " "), hidden), events,
			secondsText(f.KeepSeconds), size(f.Size), number(f.Entries), number(f.Resets), size(f.Backlog), secondsText(f.LagSeconds), fmt.Sprint(f.ID))
	}
	if feeds[0].Incomplete {
		return t.String() + "\nThe figures lack shards that do not answer or are moving.\n"
	}
	return t.String()
}

func secondsText(seconds float64) string {
	return timespan.Format(time.Duration(seconds * float64(time.Second)))
}

// adviseOfFeeds adds to the error of a cluster that is not empty why a flush will not empty it.
func adviseOfFeeds(ctx context.Context, cmd *ucli.Command, notEmpty error) error {
	var feeds []adminapi.Feed
	cl, err := newClient(ctx, cmd)
	if err == nil {
		_, err = cl.get(ctx, adminapi.PathFeeds, nil, answerTimeout, &feeds)
	}
	if err != nil || len(feeds) == 0 {
		return notEmpty
	}
	return fmt.Errorf("%w; the stream of a feed such as %s returns after a flush, so end it first with `shardkv feed drop`", notEmpty, feeds[0].Name())
}
