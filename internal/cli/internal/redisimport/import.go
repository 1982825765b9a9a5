package redisimport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

const scanCount = 1000

// Options describes an import. Both callbacks are required, and are called from
// the goroutine of Run.
type Options struct {
	Source      Source
	Destination Endpoint
	Progress    func(done, estimate int64)
	Skipped     func(Skip)
}

// Skip is a key that was not copied. Key may hold any bytes; Reason is printable.
type Skip struct {
	DB          int
	Key, Reason string
}

// Result counts keys. A key that SCAN returns in two batches counts twice.
type Result struct {
	Copied   int64    `json:"copied"`
	Skipped  int64    `json:"skipped"`
	Vanished int64    `json:"vanished"` // expired or deleted before they were read
	Warnings []string `json:"warnings,omitempty"`
}

type importer struct {
	Options
	src, dst *server
	estimate int64
	result   Result
}

// Run copies every key, replacing those of the same name. Skipped keys are not
// an error. With an error, the result counts what was done before it.
func Run(ctx context.Context, o Options) (Result, error) {
	im := &importer{Options: o}
	if err := im.connect(ctx); err != nil {
		return Result{}, err
	}
	databases, err := im.survey(ctx)
	if err != nil {
		return Result{}, err
	}
	for _, db := range databases {
		if err := im.copyDatabase(ctx, db); err != nil {
			return im.result, fmt.Errorf("%w; the import is incomplete: run it again", err)
		}
	}
	return im.result, nil
}

func (im *importer) connect(ctx context.Context) (err error) {
	if im.src, err = inspect(ctx, "source", im.Source.Endpoint); err != nil {
		return fmt.Errorf("%w; check the URL and its password, and for TLS --source-ca", err)
	}
	if im.dst, err = inspect(ctx, "destination", im.Destination); err != nil {
		return fmt.Errorf("%w; check SHARDKV_USER, SHARDKV_PASSWORD and --ca", err)
	}
	switch {
	case im.src.info["shardkv_version"] != "": // copying a collection onto itself would delete it
		return errors.New("the source is a shardkv node: use `shardkv backup` to copy a cluster")
	case im.src.info["redis_mode"] == "sentinel":
		return errors.New("the source is a Sentinel: give the address of its primary")
	}
	return nil
}

// survey returns the databases to copy and estimates their keys.
func (im *importer) survey(ctx context.Context) ([]int, error) {
	src := im.src.open(0)
	defer src.Close()
	nodes, err := src.primaries(ctx)
	if err != nil {
		return nil, err
	}
	databases := map[int]bool{max(im.Source.db, 0): true}
	for _, node := range nodes {
		text, err := node.do(ctx, "info", "keyspace").Text()
		if err != nil {
			return nil, err
		}
		for name, line := range splitFields(text, "\r\n", ":") {
			db, err := strconv.Atoi(strings.TrimPrefix(name, "db"))
			if err != nil || im.Source.db != allDatabases && im.Source.db != db {
				continue
			}
			databases[db] = true
			counts := splitFields(line, ",", "=")
			keys, _ := strconv.ParseInt(counts["keys"], 10, 64)
			im.estimate += keys
			if n, _ := strconv.Atoi(counts["subexpiry"]); n > 0 {
				im.result.Warnings = []string{"some hash fields have a TTL of their own, and are copied without it"}
			}
		}
	}
	return slices.Sorted(maps.Keys(databases)), nil
}

func (im *importer) copyDatabase(ctx context.Context, db int) error {
	c := copier{db: db, src: im.src.open(db), dst: im.dst.open(db)}
	defer c.src.Close()
	defer c.dst.Close()
	nodes, err := c.src.primaries(ctx)
	if err != nil {
		return err
	}
	if err := c.dst.do(ctx, "ping").Err(); refused(err) {
		c.noDatabase = err
	}
	for _, node := range nodes {
		if err := im.copyNode(ctx, c, node); err != nil {
			return err
		}
	}
	return nil
}

// copyNode copies one batch at a time, so that a key which SCAN returns twice is
// never written by two goroutines.
func (im *importer) copyNode(ctx context.Context, c copier, node client) error {
	for cursor := uint64(0); ; {
		var names []string
		var next uint64
		err := retry(ctx, func() (err error) {
			names, next, err = node.Scan(ctx, cursor, "", scanCount).Result()
			return im.src.wrap(err)
		})
		if err != nil {
			return err
		}
		slices.Sort(names)
		if err := im.count(c.db, c.copyBatch(ctx, slices.Compact(names))); err != nil || next == 0 {
			return err
		}
		cursor = next
	}
}

// count records the outcomes of a batch, and returns one that ends the import.
func (im *importer) count(db int, keys []*key) (fatal error) {
	r := &im.result
	for _, k := range keys {
		switch {
		case k.err == nil:
			r.Copied++
		case k.partial:
			r.Skipped++
			im.Skipped(Skip{db, k.name, "a partial copy may remain, since it could not be deleted"})
			fatal = k.err
		case errors.Is(k.err, errGone):
			r.Vanished++
		case refused(k.err) || changed(k.err):
			r.Skipped++
			im.Skipped(Skip{db, k.name, k.err.Error()})
		default:
			fatal = k.err
		}
	}
	done := r.Copied + r.Skipped + r.Vanished
	im.Progress(done, max(done, im.estimate))
	return fatal
}
