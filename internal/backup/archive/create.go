package archive

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/backup/delta"
)

// createAttempts is how often a backup begins, if nodes that hold its pins are lost.
const createAttempts = 3

// Create saves a cut of the cluster. It refuses a storage that holds a backup, and
// removes the files of an unfinished one.
func Create(ctx context.Context, o Options) (Summary, error) {
	for attempt := 1; ; attempt++ {
		if err := removeUnfinished(ctx, o.Storage); err != nil {
			return Summary{}, err
		}
		var m manifest
		req := backup.CutRequest{Partial: o.Partial, Settings: true, SkipCaches: o.SkipCaches}
		err := o.withWholeCut(ctx, req, func(cut *delta.Cut) error {
			m = newManifest(cut.Cut)
			o.warnOfSettings(&m)
			return o.save(ctx, cut.Cut, &m, cut.EachWholePage)
		})
		if err == nil {
			if err = commit(ctx, o.Storage, m); err == nil {
				o.announce(ctx, m, 0)
			}
			return m.Summary, err
		}
		if !isTransient(err) || attempt == createAttempts {
			return Summary{}, err
		}
		o.Warn(fmt.Sprintf("%v; the backup starts again", err))
	}
}

// announce tells the cluster of a whole backup, and how soon the next restore point is overdue, if at all.
func (o Options) announce(ctx context.Context, m manifest, nextWithin time.Duration) {
	if len(m.MissingShards) > 0 {
		return
	}
	news := backup.Cut{Time: m.Time.UnixMilli(), Saved: true, NextWithin: int64(nextWithin.Seconds())}
	err := o.retry(ctx, pageTimeout, backup.PathRelease, news, new(struct{}))
	if err != nil && ctx.Err() == nil {
		o.Warn(fmt.Sprintf("the backup is whole, but the cluster's metrics will not show it: %v", err))
	}
}

// listUnfinished returns the sorted names in a storage that has no manifest.
func listUnfinished(ctx context.Context, s Storage) ([]string, error) {
	names, err := s.list(ctx, "")
	var points []Point // they outlast the loss of manifest.json
	if slices.ContainsFunc(names, func(name string) bool { return path.Clean(name) == path.Clean(pointsDir) }) {
		points, _ = listPoints(ctx, s) // a user's own file may have that name
	}
	if slices.Contains(names, manifestName) || len(points) > 0 {
		return nil, fmt.Errorf("%s already holds a backup: choose another destination", s.path(""))
	}
	slices.Sort(names)
	return names, err
}

func removeUnfinished(ctx context.Context, s Storage) error {
	names, err := listUnfinished(ctx, s)
	for _, name := range names {
		if err == nil && dataFileName.MatchString(strings.TrimSuffix(name, ".tmp")) {
			err = s.remove(ctx, name)
		}
	}
	return err
}

// commit writes the manifest, unless another Create has taken over the storage.
func commit(ctx context.Context, s Storage, m manifest) error {
	names, err := listUnfinished(ctx, s)
	if err != nil {
		return err
	}
	for _, f := range m.Files {
		if _, ok := slices.BinarySearch(names, f.Name); !ok {
			return fmt.Errorf("%s was removed meanwhile: give each backup its own destination", s.path(f.Name))
		}
	}
	return writeManifest(ctx, s, m)
}
