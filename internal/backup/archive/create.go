package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/backup"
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
		err := o.withCut(ctx, func(cut backup.Cut) error {
			m = newManifest(cut)
			return o.save(ctx, cut, &m)
		})
		if err == nil {
			if err = commit(ctx, o.Storage, m); err == nil {
				o.announce(ctx, m)
			}
			return m.Summary, err
		}
		if !isTransient(err) || attempt == createAttempts {
			return Summary{}, err
		}
		o.Warn(fmt.Sprintf("%v; the backup starts again", err))
	}
}

// announce tells the cluster of a whole backup, for its metric.
func (o Options) announce(ctx context.Context, m manifest) {
	if len(m.MissingShards) > 0 {
		return
	}
	if err := o.retry(ctx, pageTimeout, backup.PathRelease, backup.Cut{Time: m.Time.UnixMilli(), Saved: true}, new(struct{})); err != nil {
		o.Warn(fmt.Sprintf("the backup is whole, but the cluster's metrics will not show it: %v", err))
	}
}

// listUnfinished returns the sorted names in a storage that has no manifest.
func listUnfinished(ctx context.Context, s Storage) ([]string, error) {
	names, err := s.list(ctx)
	if slices.Contains(names, manifestName) {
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

// save writes the pages of a cut and adds them to m.
func (o Options) save(ctx context.Context, cut backup.Cut, m *manifest) error {
	writers, writing := errgroup.WithContext(ctx)
	readers, reading := errgroup.WithContext(writing)
	writers.SetLimit(workers)
	readers.SetLimit(workers)
	var mu sync.Mutex
	at := Progress{Phase: "saving", Total: int64(cut.Shards - len(cut.Missing))}
	write := func(name string, records []byte) error {
		f, err := writeFile(writing, o.Storage, name, records)
		functions := backup.HasFunctions(records)
		mu.Lock()
		defer mu.Unlock()
		if m.add(f); functions {
			m.Version = withFunctions
		}
		return err
	}
	for _, src := range cut.Sources {
		pages := 0
		take := func(page backup.Page, shards uint) error {
			records := page.Records
			if pages++; len(records) > 0 {
				name := fmt.Sprintf("%s-g%d-%07d.zst", m.ID, src.GID, pages)
				writers.Go(func() error { return write(name, records) })
			}
			mu.Lock()
			defer mu.Unlock()
			for _, key := range page.Torn {
				o.Warn(fmt.Sprintf("the key %s is torn, and the backup has only what is left of it: see shardkv verify", key))
			}
			at.Done, at.Bytes = at.Done+int64(shards), at.Bytes+int64(len(records))
			o.Progress(at)
			return nil
		}
		readers.Go(func() error { return o.eachPage(reading, cut, src, take) })
	}
	err := readers.Wait()
	return cmp.Or(writers.Wait(), err)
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
	slices.SortFunc(m.Files, func(a, b file) int { return cmp.Compare(a.Name, b.Name) })
	return writeManifest(ctx, s, m)
}
