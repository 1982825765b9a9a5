package rediscopy

import (
	"context"
	"fmt"
	"slices"
)

// Comparison counts the keys of both sides. One that SCAN returns twice counts twice.
type Comparison struct {
	Compared  int64    `json:"compared"`
	Different int64    `json:"different"`
	Warnings  []string `json:"warnings,omitempty"`

	DifferentLibraries int `json:"different_libraries,omitempty"`
}

// count adds keys that have been compared, and reports them.
func (r *Comparison) count(o Options, db int, keys []*key, estimate int64) {
	for _, k := range keys {
		if k.difference != "" && !k.expiring {
			r.Different++
			o.Report(Problem{db, k.name, k.difference})
		}
	}
	r.Compared += int64(len(keys))
	o.Progress(r.Compared, max(r.Compared, estimate))
}

// Check compares every key of either side and writes nothing. Differences are not an error.
func Check(ctx context.Context, o Options) (r Comparison, err error) {
	l, err := connect(ctx, o, false)
	if err != nil {
		return r, err
	}
	defer l.close()
	before, err := l.redis.survey(ctx)
	if err != nil {
		return r, err
	}
	estimate := before.sum(o.Redis.db, "keys")
	compare := func(c copier, names []string) error {
		keys, err := c.compareBatch(ctx, names)
		r.count(o, c.db, keys, estimate)
		return err
	}
	if err = l.scanRedis(ctx, before, "", compare); err == nil {
		err = l.scanExtraKeys(ctx, compare)
	}
	var after survey
	if err == nil {
		after, err = l.resurvey(ctx, before)
	}
	if err != nil {
		return r, fmt.Errorf("%w; the check is incomplete: run it again", err)
	}
	r.Warnings = slices.Concat(after.warnSlotsHidden(), warnHiddenKeys(ctx, l.dst), l.warnNotifications(ctx))
	if l.missesFieldTimes(after) || l.dst.metFieldTimes.Load() && l.src.noFieldTimes.Load() {
		r.Warnings = append(r.Warnings, warnUncomparedTTLs)
	}
	if after.written(ctx, before) {
		r.Warnings = append(r.Warnings, "the source took writes during the check: stop its writers for an exact result")
	}
	if err := l.compareLibraries(ctx, l.src.libraries, &r); err != nil {
		return r, fmt.Errorf("%w; the check is incomplete: run it again", err)
	}
	return r, nil
}
