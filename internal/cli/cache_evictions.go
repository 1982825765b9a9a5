package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/adminapi"

	ucli "github.com/urfave/cli/v3"
)

// listCaches asks the node of a command line, even after an interrupt: that is how `import --follow` ends.
func listCaches(ctx context.Context, cmd *ucli.Command) (caches []adminapi.Cache, err error) {
	cl, err := newClient(ctx, cmd)
	if err == nil {
		_, err = cl.get(context.WithoutCancel(ctx), adminapi.PathCaches, nil, answerTimeout, &caches)
	}
	return caches, err
}

// watchEvictions precedes an import or a restore. Its result tells of the caches that have lost keys since.
func watchEvictions(ctx context.Context, cmd *ucli.Command) func() evictions {
	return watchCaches(func() ([]adminapi.Cache, error) { return listCaches(ctx, cmd) })
}

// measuringTime is how long a cache that a restore has just set may take to measure its shards.
const measuringTime = 3 * time.Second

const evictionsUnknown = "cannot tell whether a cache has evicted keys meanwhile: see `shardkv cache list`"

// evictions is what the caches have done during a copy.
type evictions struct {
	warnings []string
	caches   []adminapi.Cache // that have evicted keys, are about to, or cannot tell
}

// spare fails if a cache may have evicted keys without an expiry. lasting has the databases that have got some.
func (e evictions) spare(lasting map[int]bool) error {
	for _, c := range e.caches {
		if lasting[c.DB] && !c.Volatile {
			return fmt.Errorf("the cache in database %d may have lost imported keys that have no expiry: run `shardkv cache unset %[1]d` or enlarge it, "+
				"and import again with --replace; or add --force to accept evictions", c.DB)
		}
	}
	return nil
}

func watchCaches(list func() ([]adminapi.Cache, error)) func() evictions {
	before, firstErr := list()
	incomplete := func(c adminapi.Cache) bool { return c.Incomplete }
	evicted := map[int]int64{}
	for _, c := range before {
		evicted[c.DB] = c.Evicted
	}
	return func() (e evictions) {
		after, err := list()
		for start := time.Now(); slices.ContainsFunc(after, incomplete) && time.Since(start) < measuringTime; {
			time.Sleep(measuringTime / 30)
			after, err = list()
		}
		if err == nil && len(after) == 0 {
			return e
		}
		if all := slices.Concat(before, after); firstErr != nil || err != nil || slices.ContainsFunc(all, incomplete) {
			return evictions{warnings: []string{evictionsUnknown}, caches: all}
		}
		for _, c := range after {
			what := "is above its size, so keys will be evicted"
			if lost := c.Evicted - evicted[c.DB]; lost > 0 {
				what = fmt.Sprintf("is full, and %s keys were evicted meanwhile", number(lost))
			} else if c.Used <= c.Size {
				continue
			}
			e.caches = append(e.caches, c)
			e.warnings = append(e.warnings, fmt.Sprintf("the cache in database %d %s: to keep all that is copied into it, enlarge it with `shardkv cache resize %[1]d` and copy again", c.DB, what))
		}
		return e
	}
}
