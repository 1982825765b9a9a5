package rediscopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

const (
	warnSlots       = "the user may not run CLUSTER NODES, so an unfinished resharding, which hides keys, cannot be ruled out"
	warnWritten     = "the source took writes during the copy, so keys may be missing or out of date: for an exact copy, stop its writers and copy into empty databases"
	warnKeyPatterns = "shardkv's user may read only some keys, so the others were left out: set SHARDKV_USER to one without `keys`"
	warnOtherWriter = "another client has written to shardkv meanwhile, so the copy may differ: see `import --check`"
	reasonPartial   = "a partial copy may remain, since it could not be deleted"
)

// Result counts keys. One that is copied twice counts twice.
type Result struct {
	Copied   int64    `json:"copied"`
	Skipped  int64    `json:"skipped"`
	Vanished int64    `json:"vanished"`          // expired or deleted before they were read
	Deleted  int64    `json:"deleted,omitempty"` // from the destination, by Follow or a resumed Import
	Warnings []string `json:"warnings,omitempty"`

	Lossy   bool         `json:"-"` // a warning says that libraries or the expiry of fields are left out
	Lasting map[int]bool `json:"-"` // the databases that have got a key without an expiry

	Libraries        int `json:"libraries,omitempty"` // of functions, that the destination now has too
	SkippedLibraries int `json:"skipped_libraries,omitempty"`
}

func (r *Result) countCopied(db int, k *key) {
	r.Copied++
	if k.expires {
		return
	}
	if r.Lasting == nil {
		r.Lasting = map[int]bool{}
	}
	r.Lasting[db] = true
}

// warnOfLoss adds a warning that must not pass for a success.
func (r *Result) warnOfLoss(line string) {
	r.Warnings = append(r.Warnings, line)
	r.Lossy = true
}

// Import copies every key and library of Redis. Skipped keys are not an error. With an error, the
// result counts what was done before it.
func Import(ctx context.Context, o Options) (r Result, err error) {
	owner := importOwnership(&o)
	l, err := connect(ctx, o, false)
	if err != nil {
		return r, err
	}
	defer l.close()
	if err := l.checkClocks(); err != nil {
		return r, err
	}
	before, err := l.redis.survey(ctx)
	if err != nil {
		return r, err
	}
	resumed, err := l.beginImport(ctx, owner, before.positions(), func(db int) (bool, error) { return l.sourceHas(ctx, before, db) })
	if err != nil {
		return r, err
	}
	if resumed {
		err = l.deleteExtraKeys(ctx, owner, before, &r)
	}
	w := window{link: l, result: &r, estimate: before.sum(o.Redis.db, "keys")}
	if err == nil {
		err = l.scanRedis(ctx, before, "", w.visitor(ctx))
	}
	var after survey
	if err == nil {
		after, err = w.finish(ctx, before)
	}
	if err != nil {
		return r, fmt.Errorf("%w; the import is incomplete: run it again", err)
	}
	l.reviewImport(ctx, after, &r)
	l.endImport(ctx, owner, &r)
	if after.written(ctx, before) || after.evicted(before) > 0 {
		r.Warnings = append(r.Warnings, warnWritten)
	}
	return r, nil
}

// reviewImport says what the copy of a surveyed source leaves out, or may have.
func (l *link) reviewImport(ctx context.Context, source survey, r *Result) {
	r.Warnings = slices.Concat(r.Warnings, source.warnSlotsHidden(), l.warnClusterMode(), l.warnNotifications(ctx))
	if l.missesFieldTimes(source) {
		r.warnOfLoss(warnFieldTTLs)
	}
}

// importOwnership returns nil with Replace, which needs none.
func importOwnership(o *Options) *ownership {
	if o.Replace {
		return nil
	}
	return loadOwnership(o)
}

// beginImport refuses to overwrite keys that are not those of the same, unfinished import.
func (l *link) beginImport(ctx context.Context, owner *ownership, source positions, wouldWrite func(db int) (bool, error)) (resumed bool, err error) {
	if owner == nil {
		return false, nil
	}
	resumed, err = owner.claim(ctx, l, source, wouldWrite)
	if errors.Is(err, ErrNotEmpty) {
		err = fmt.Errorf("%w: nothing was changed; give --replace to overwrite keys of the same name", err)
	}
	return resumed, err
}

// endImport keeps the record only while something is left to copy.
func (l *link) endImport(ctx context.Context, owner *ownership, r *Result) {
	if owner == nil {
		return
	}
	owner.watch(ctx, l)
	if owner.Written || owner.Flushed {
		r.Warnings = append(r.Warnings, warnOtherWriter)
	}
	if r.Skipped+int64(r.SkippedLibraries) == 0 && !r.Lossy {
		owner.release()
	}
}

// deleteExtraKeys deletes from an unfinished copy what has been deleted at the source since.
func (l *link) deleteExtraKeys(ctx context.Context, owner *ownership, before survey, r *Result) error {
	return l.scanExtraKeys(ctx, func(c copier, names []string) error {
		if len(names) == 0 || !owner.covers(l)(c.db) {
			return nil
		}
		if _, err := l.resurvey(ctx, before); err != nil {
			return err
		}
		if owner.watch(ctx, l); owner.Written {
			return errOtherWriter
		}
		r.Deleted += int64(len(names))
		return retry(ctx, func() error { return c.write(ctx, forEach(newKeys(names), "del")) })
	})
}

// Export is Import in the other direction. Without Replace, Redis must be empty.
func Export(ctx context.Context, o Options) (r Result, err error) {
	l, err := connect(ctx, o, true)
	if err != nil {
		return r, err
	}
	defer l.close()
	before, err := l.redis.survey(ctx)
	if err != nil {
		return r, err
	}
	if !o.Replace {
		err = before.requireEmpty(ctx, o.Redis.db)
	}
	if err := cmp.Or(err, l.checkClocks()); err != nil {
		return r, err
	}
	writesBefore, _ := l.writes.poll(ctx)
	w := window{link: l, result: &r, estimate: l.src.keys(o.Redis.db)}
	err = l.scanShardkv(ctx, l.src, w.visitor(ctx))
	var after survey
	if err == nil {
		after, err = w.finish(ctx, before)
	}
	if err == nil && after.evicted(before) > 0 {
		err = errors.New("the destination has evicted keys: raise its maxmemory")
	}
	if err != nil {
		return r, fmt.Errorf("%w; the export is incomplete: run it again with --replace", err)
	}
	r.Warnings = append(r.Warnings, warnHiddenKeys(ctx, l.src)...)
	if l.dst.noFieldTimes.Load() { // It was asked only about fields that expire.
		r.warnOfLoss(warnFieldTTLs)
	}
	if l.src.hidesFieldTimes.Load() {
		r.warnOfLoss(warnHiddenFieldTTLs)
	}
	writesAfter, _ := l.writes.poll(ctx)
	if !maps.Equal(writesBefore.sum(o.Redis.covers), writesAfter.sum(o.Redis.covers)) {
		r.Warnings = append(r.Warnings, warnWritten)
	}
	return r, nil
}

// requireEmpty also scans, since some servers, such as Kvrocks, count their keys only on request.
func (s survey) requireEmpty(ctx context.Context, only int) error {
	notEmpty := errors.New("the destination is not empty: empty it, or give --replace to replace keys of the same name and keep the others")
	if s.sum(only, "keys") > 0 {
		return notEmpty
	}
	for _, db := range s.databases(only) {
		// A user that may only write has to rely on the count.
		if err := s.scan(ctx, db, "", func([]string) error { return notEmpty }); err != nil && !declined(err) {
			return err
		}
	}
	return nil
}
