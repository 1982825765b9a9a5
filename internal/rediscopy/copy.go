package rediscopy

import (
	"context"
	"errors"
	"fmt"
)

const (
	warnSlots       = "the user may not run CLUSTER NODES, so an unfinished resharding, which hides keys, cannot be ruled out"
	warnWritten     = "the source took writes during the copy, so keys may be missing or out of date: stop its writers and copy again"
	warnKeyPatterns = "shardkv's user may read only some keys, so the others were left out: set SHARDKV_USER to one without `keys`"
	reasonPartial   = "a partial copy may remain, since it could not be deleted"
)

// Result counts keys. One that is copied twice counts twice.
type Result struct {
	Copied   int64    `json:"copied"`
	Skipped  int64    `json:"skipped"`
	Vanished int64    `json:"vanished"`          // expired or deleted before they were read
	Deleted  int64    `json:"deleted,omitempty"` // from the destination, by Follow
	Warnings []string `json:"warnings,omitempty"`

	Libraries        int `json:"libraries,omitempty"` // of functions, that the destination now has too
	SkippedLibraries int `json:"skipped_libraries,omitempty"`
}

// Import copies every key and library of Redis, replacing those of the same name. Skipped keys are
// not an error. With an error, the result counts what was done before it.
func Import(ctx context.Context, o Options) (r Result, err error) {
	l, err := connect(ctx, o, false)
	if err != nil {
		return r, err
	}
	defer l.close()
	before, err := l.redis.survey(ctx)
	if err != nil {
		return r, err
	}
	w := window{link: l, result: &r, estimate: before.sum(o.Redis.db, "keys")}
	err = l.scanRedis(ctx, before, "", w.visitor(ctx))
	if err == nil {
		err = w.flush(ctx)
	}
	var after survey
	if err == nil {
		after, err = l.resurvey(ctx, before)
	}
	var functions libraryCopy
	if err == nil {
		err = functions.run(ctx, l)
	}
	if err != nil {
		return r, fmt.Errorf("%w; the import is incomplete: run it again", err)
	}
	r.Warnings = l.warnings(after)
	r.Warnings = append(r.Warnings, l.warnClusterMode()...)
	functions.count(&r)
	if after.written(ctx, before) || after.evicted(before) > 0 {
		r.Warnings = append(r.Warnings, warnWritten)
	}
	return r, nil
}

// Export is Import in the other direction. Unless replace is set, Redis must be empty.
func Export(ctx context.Context, o Options, replace bool) (r Result, err error) {
	l, err := connect(ctx, o, true)
	if err != nil {
		return r, err
	}
	defer l.close()
	before, err := l.redis.survey(ctx)
	if err != nil {
		return r, err
	}
	if before.sum(o.Redis.db, "keys") > 0 && !replace {
		return r, errors.New("the destination is not empty: empty it, or give --replace to replace keys of the same name and keep the others")
	}
	writes := countWrites(ctx, l.src)
	w := window{link: l, result: &r, estimate: l.src.keys(o.Redis.db)}
	err = l.scanShardkv(ctx, l.src, w.visitor(ctx))
	if err == nil {
		err = w.flush(ctx)
	}
	var after survey
	if err == nil {
		after, err = l.resurvey(ctx, before)
	}
	functions := libraryCopy{keep: !replace}
	if err == nil {
		err = functions.run(ctx, l)
	}
	if err == nil && after.evicted(before) > 0 {
		err = errors.New("the destination has evicted keys: raise its maxmemory")
	}
	if err != nil {
		return r, fmt.Errorf("%w; the export is incomplete: run it again with --replace", err)
	}
	r.Warnings = append(warnHiddenKeys(ctx, l.src), l.warnUnsetTimes()...)
	if l.src.hidesFieldTimes.Load() {
		r.Warnings = append(r.Warnings, warnHiddenFieldTTLs)
	}
	if countWrites(ctx, l.src).since(writes).Writes > 0 {
		r.Warnings = append(r.Warnings, warnWritten)
	}
	functions.count(&r)
	return r, nil
}
