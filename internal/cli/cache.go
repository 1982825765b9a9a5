package cli

import (
	"context"
	"fmt"
	"strconv"

	"shardkv/internal/adminapi"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/node/config"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) cache() *ucli.Command {
	return &ucli.Command{
		Name:  "cache",
		Usage: "let a database evict its least recently used keys",
		Commands: []*ucli.Command{{
			Name:      "set",
			Usage:     "make a database a cache, or replace all settings of one",
			ArgsUsage: "DB",
			Flags: []ucli.Flag{
				cacheSizeFlag(),
				&ucli.BoolFlag{Name: "volatile", Usage: "evict only keys with an expiry"},
				&ucli.BoolFlag{Name: "force", Usage: "go on although keys that were safe may then be evicted"},
			},
			Before: arity(1, 1),
			Action: func(ctx context.Context, cmd *ucli.Command) error {
				return c.sizeCache(ctx, cmd, adminapi.PathCacheSet)
			},
		}, {
			Name:      "resize",
			Usage:     "change the size of a cache, and keep its other settings",
			ArgsUsage: "DB",
			Flags:     []ucli.Flag{cacheSizeFlag()},
			Before:    arity(1, 1),
			Action: func(ctx context.Context, cmd *ucli.Command) error {
				return c.sizeCache(ctx, cmd, adminapi.PathCacheResize)
			},
		}, {
			Name:      "unset",
			Usage:     "stop evicting from a database; its keys stay",
			ArgsUsage: "DB",
			Before:    arity(1, 1),
			Action: func(ctx context.Context, cmd *ucli.Command) error {
				return c.changeCache(ctx, cmd, adminapi.PathCacheUnset, adminapi.CacheRequest{})
			},
		}, listing(c, "list", "each cache's size, use, evictions and hit rate", adminapi.PathCaches, cachesText)},
	}
}

func cacheSizeFlag() ucli.Flag {
	return &ucli.StringFlag{Name: "size", Usage: "keep `SIZE` of names and values in the whole cluster, such as 200GiB"}
}

// sizeCache is `cache set` and `cache resize`.
func (c *command) sizeCache(ctx context.Context, cmd *ucli.Command, path string) error {
	if !cmd.IsSet("size") {
		return usagef("cache %s needs a size, as in --size 200GiB", cmd.Name)
	}
	space, err := config.ParseSpace(cmd.String("size"))
	if err != nil || space.Bytes < adminapi.MinCacheSize {
		return usagef("--size %s: want a whole number with a unit, from %s to %s, such as 200GiB",
			clip(cmd.String("size")), config.Size(adminapi.MinCacheSize), config.Size(settings.MaxCacheSize))
	}
	return c.changeCache(ctx, cmd, path, adminapi.CacheRequest{Size: space.Bytes, Volatile: cmd.Bool("volatile"), Force: cmd.Bool("force")})
}

func (c *command) changeCache(ctx context.Context, cmd *ucli.Command, path string, request adminapi.CacheRequest) error {
	db, err := strconv.Atoi(cmd.Args().First())
	if err != nil || db < 0 || db >= kv.Databases {
		return usagef("%.40q is not a database: want 0 to %d", cmd.Args().First(), kv.Databases-1)
	}
	request.DB = &db
	return post(c, ctx, cmd, path, request, orderTimeout, func(done adminapi.CacheChanged) (string, []string) {
		if done.Size == 0 {
			return fmt.Sprintf("database %d evicts nothing\n", db), done.Warnings
		}
		return fmt.Sprintf("database %d is a cache of %s, and may evict %s\n", db, size(done.Size), evictable(done.Volatile)), done.Warnings
	})
}

func evictable(volatile bool) string {
	if volatile {
		return "keys with an expiry"
	}
	return "any key"
}

func cachesText(caches []adminapi.Cache) string {
	if len(caches) == 0 {
		return "no database is a cache\n"
	}
	t := newTable(">DB", ">SIZE", ">USED", ">EVICTED", ">HITS", ">MISSES", ">HIT RATE", "EVICTS")
	footnote := ""
	for _, c := range caches {
		used := size(c.Used)
		evicted := number(c.Evicted)
		if c.Incomplete {
			evicted += "+"
			used += "+"
			footnote = "\n+ lacks shards that do not answer, are moving, or are still being measured.\n"
		}
		rate := orUnknown(share(c.Hits, c.Hits+c.Misses), c.Hits+c.Misses == 0)
		t.row(strconv.Itoa(c.DB), size(c.Size), used, evicted, number(c.Hits), number(c.Misses), rate, evictable(c.Volatile))
	}
	if caches[0].SilentNodes > 0 {
		footnote += "\nHits and misses lack the nodes that do not answer.\n"
	}
	return t.String() + footnote
}
