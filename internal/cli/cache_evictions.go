package cli

import (
	"context"
	"fmt"

	"shardkv/internal/planner/adminapi"

	ucli "github.com/urfave/cli/v2"
)

// listCaches asks the node of a command line, even after an interrupt: that is how `import --follow` ends.
func listCaches(ctx *ucli.Context) (caches []adminapi.Cache, err error) {
	cl, err := newClient(ctx)
	if err == nil {
		_, err = cl.get(context.WithoutCancel(ctx.Context), adminapi.PathCaches, nil, answerTimeout, &caches)
	}
	return caches, err
}

// watchEvictions precedes an import or a restore. Its result warns of the caches that have lost keys since.
func watchEvictions(ctx *ucli.Context) (warnings func() []string) {
	before, _ := listCaches(ctx) // An old release has no caches, and any other failure stops the copy too.
	evicted := map[int]int64{}
	for _, c := range before {
		evicted[c.DB] = c.Evicted
	}
	return func() (lines []string) {
		if len(before) == 0 {
			return nil
		}
		after, err := listCaches(ctx)
		if err != nil {
			return []string{"cannot tell whether a cache has evicted keys meanwhile: see `shardkv cache list`"}
		}
		for _, c := range after {
			what := "is above its size, so keys will be evicted"
			if lost := c.Evicted - evicted[c.DB]; lost > 0 {
				what = fmt.Sprintf("is full, and %s keys were evicted meanwhile", number(lost))
			} else if c.Used <= c.Size {
				continue
			}
			lines = append(lines, fmt.Sprintf("the cache in database %d %s: to keep all that is copied into it, enlarge it with `shardkv cache resize %[1]d` and copy again", c.DB, what))
		}
		return lines
	}
}
