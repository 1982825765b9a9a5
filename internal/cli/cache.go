package cli

import (
	"fmt"
	"strconv"

	"shardkv/internal/kv"
	"shardkv/internal/planner/adminapi"
	"shardkv/internal/settings"
	"shardkv/node/config"

	ucli "github.com/urfave/cli/v2"
)

func (c *command) cache() *ucli.Command {
	return &ucli.Command{
		Name:  "cache",
		Usage: "let a database evict its least recently used keys",
		Subcommands: []*ucli.Command{{
			Name:      "set",
			Usage:     "make a database a cache, or change one",
			ArgsUsage: "DB",
			Flags: []ucli.Flag{
				&ucli.StringFlag{Name: "size", Usage: "keep `SIZE` of names and values in the whole cluster, such as 200GiB"},
				&ucli.BoolFlag{Name: "volatile", Usage: "evict only keys with an expiry"},
				&ucli.BoolFlag{Name: "force", Usage: "go on although the database has keys, which may then be evicted"},
			},
			Before: arity(1, 1),
			Action: c.setCache,
		}, {
			Name:      "unset",
			Usage:     "stop evicting from a database; its keys stay",
			ArgsUsage: "DB",
			Before:    arity(1, 1),
			Action: func(ctx *ucli.Context) error {
				return c.changeCache(ctx, adminapi.PathCacheUnset, adminapi.CacheRequest{})
			},
		}, {
			Name:   "list",
			Usage:  "each cache's size, use, evictions and hit rate",
			Before: arity(0, 0),
			Action: func(ctx *ucli.Context) error {
				return explainOldNode(ctx, show(c, ctx, adminapi.PathCaches, nil, cachesText, new([]adminapi.Cache)))
			},
		}},
	}
}

func (c *command) setCache(ctx *ucli.Context) error {
	if !ctx.IsSet("size") {
		return usagef("cache set needs a size, as in --size 200GiB")
	}
	space, err := config.ParseSpace(ctx.String("size"))
	if err != nil || space.Bytes < adminapi.MinCacheSize {
		return usagef("--size %s: want a whole number with a unit, from %s to %s, such as 200GiB",
			clip(ctx.String("size")), config.Size(adminapi.MinCacheSize), config.Size(settings.MaxCacheSize))
	}
	return c.changeCache(ctx, adminapi.PathCacheSet, adminapi.CacheRequest{Size: space.Bytes, Volatile: ctx.Bool("volatile"), Force: ctx.Bool("force")})
}

func (c *command) changeCache(ctx *ucli.Context, path string, request adminapi.CacheRequest) error {
	db, err := strconv.Atoi(ctx.Args().First())
	if err != nil || db < 0 || db >= kv.Databases {
		return usagef("%.40q is not a database: want 0 to %d", ctx.Args().First(), kv.Databases-1)
	}
	request.DB = &db
	return post(c, ctx, path, request, func(done adminapi.CacheChanged) (string, []string) {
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
	return t.String() + footnote
}
