package rediscopy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"shardkv/internal/shard"

	"golang.org/x/sync/errgroup"
)

const (
	windowKeys  = 1 << 15
	windowBytes = 8 << 20 // of their names
	writers     = 8
)

// window gathers keys and copies them in the order of their slots, on several connections. A write
// to shardkv costs far less if its neighbours in the pipeline go to the same shard, since they
// share a batch and its dedup record, and one connection has only one log entry under way.
//
// Windows do not overlap in time, so a key that SCAN returns twice is never written by two goroutines.
type window struct {
	link     *link
	result   *Result
	estimate int64 // of all keys

	db    int
	keys  []*key
	bytes int
}

// visitor adds the pages of a scan.
func (w *window) visitor(ctx context.Context) visitor {
	return func(c copier, names []string) error { return w.add(ctx, c.db, newKeys(names)...) }
}

func (w *window) add(ctx context.Context, db int, keys ...*key) error {
	if db != w.db || len(w.keys) >= windowKeys || w.bytes >= windowBytes {
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	w.db = db
	for _, k := range keys {
		k.slot = shard.Slot([]byte(k.name))
		w.keys = append(w.keys, k)
		w.bytes += len(k.name)
	}
	return nil
}

// flush copies the keys, and counts their outcomes on the caller's goroutine.
func (w *window) flush(ctx context.Context) (err error) {
	if len(w.keys) == 0 {
		return nil
	}
	c, copied := w.link.copier(ctx, w.db), make(chan []*key)
	group, healthy := errgroup.WithContext(ctx)
	for _, share := range divide(w.keys) {
		group.Go(func() error { return c.copyShare(healthy, share, copied) })
	}
	go func() {
		err = group.Wait()
		close(copied)
	}()
	for batch := range copied {
		w.count(batch)
	}
	w.keys, w.bytes = nil, 0
	return err
}

// finish copies the rest of a scan, and then the libraries. It returns the survey of Redis that follows the keys.
func (w *window) finish(ctx context.Context, before survey) (after survey, err error) {
	err = w.flush(ctx)
	if err == nil {
		after, err = w.link.resurvey(ctx, before)
	}
	functions := libraryCopy{keep: !w.link.Replace}
	if err == nil {
		err = functions.run(ctx, w.link)
	}
	functions.count(w.result)
	return after, err
}

// divide gives each writer a range of slots, so that all groups have work at once.
func divide(keys []*key) [][]*key {
	slices.SortFunc(keys, func(a, b *key) int {
		if a.slot != b.slot {
			return cmp.Compare(a.slot, b.slot)
		}
		return strings.Compare(a.name, b.name)
	})
	keys = slices.CompactFunc(keys, func(a, b *key) bool { return a.name == b.name })
	return slices.Collect(slices.Chunk(keys, (len(keys)+writers-1)/writers))
}

// copyShare stops at the first error that concerns more than its key.
func (c copier) copyShare(ctx context.Context, keys []*key, copied chan<- []*key) error {
	for batch := range slices.Chunk(keys, batchKeys) {
		c.copyKeys(ctx, batch)
		copied <- batch
		for _, k := range batch {
			if k.err != nil && k.partial || !final(k.err) && !changed(k.err) {
				return k.err
			}
		}
	}
	return nil
}

func (w *window) count(keys []*key) {
	r := w.result
	for _, k := range keys {
		switch {
		case k.err == nil:
			r.countCopied(w.db, k)
		case k.partial:
			r.Skipped++
			w.link.Report(Problem{w.db, k.name, reasonPartial})
		case errors.Is(k.err, errGone):
			r.Vanished++
		case refused(k.err) || changed(k.err):
			r.Skipped++
			w.link.Report(Problem{w.db, k.name, k.err.Error()})
		}
	}
	done := r.Copied + r.Skipped + r.Vanished
	w.link.Progress(done, max(done, w.estimate))
}
