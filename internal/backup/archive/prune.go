package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// prune removes the chains that no instant from cutoff on needs. It first reads the newest
// full point back, and returns its damage instead, so that a good point always remains.
func (d *destination) prune(ctx context.Context, cutoff time.Time) (deleted []Point, err error) {
	d.mu.Lock()
	bases := d.bases
	oldest := d.catalog.Oldest
	d.mu.Unlock()
	for i, base := range slices.Backward(bases) { // from the end, since a wrong clock may have dated one ahead
		if !base.Time.After(cutoff) {
			bases = bases[i:]
			break
		}
	}
	if len(bases) > 0 && bases[0].number > oldest && !bases[0].Time.After(cutoff) {
		if err := d.readBack(ctx, bases[len(bases)-1]); err != nil {
			return nil, err
		}
		oldest = bases[0].number
	}
	if oldest <= max(d.swept, 1) {
		return nil, nil
	}
	points, err := listPoints(ctx, d.storage)
	if err != nil {
		return nil, err
	}
	if err := d.unlist(ctx, oldest); err != nil {
		return nil, err
	}
	if err := d.sweep(ctx, func(number int64, _ string) bool { return number < oldest }); err != nil {
		return nil, err
	}
	d.swept = oldest
	return slices.DeleteFunc(points, func(p Point) bool { return p.number >= oldest }), nil
}

func (d *destination) readBack(ctx context.Context, p Point) error {
	m, err := readPoint(ctx, d.storage, p.name())
	if err != nil {
		return err
	}
	return readFiles(ctx, d.storage, m.Files)
}

// readFiles returns the first damage or other error.
func readFiles(ctx context.Context, s Storage, files []file) error {
	for _, f := range files {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err := readFile(ctx, s, f); err != nil {
			return err
		}
	}
	return nil
}

// unlist hides all points below a number in one step.
func (d *destination) unlist(ctx context.Context, oldest int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.catalog.Oldest = oldest
	d.bases = slices.DeleteFunc(d.bases, func(p Point) bool { return p.number < oldest })
	return d.replaceCatalog(ctx)
}

// removeUnfinished removes what attempts at points after the newest have left, and at full copies
// other than the one with the number copying.
func (d *destination) removeUnfinished(ctx context.Context, newest Point, copying int64) error {
	points, err := listPoints(ctx, d.storage)
	if err != nil {
		return err
	}
	needed := map[int64]bool{copying: true}
	for _, p := range points {
		needed[p.base] = true
	}
	return d.sweep(ctx, func(number int64, name string) bool {
		return number > newest.number || strings.Contains(name, copyMark) && !needed[number]
	})
}

// sweep removes some files of points, manifests first. It checks the lock after it has listed them,
// so that none is a successor's, however late the removal comes.
func (d *destination) sweep(ctx context.Context, unwanted func(number int64, name string) bool) error {
	for _, dir := range []string{pointsDir, dataDir} {
		names, err := d.storage.list(ctx, dir)
		if err == nil {
			err = d.check(ctx)
		}
		if err != nil {
			return err
		}
		removers, ctx := errgroup.WithContext(ctx)
		removers.SetLimit(smallRequests)
		for _, name := range names {
			if number, ok := pointNumber(dir, name); ok && unwanted(number, name) {
				removers.Go(func() error { return removeFile(ctx, d.storage, dir+name) })
			}
		}
		if err := removers.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func removeFile(ctx context.Context, s Storage, name string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := s.remove(ctx, name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// pointNumber returns the point that a file belongs to, or false if no follower wrote it.
func pointNumber(dir, name string) (int64, bool) {
	path := dir + strings.TrimSuffix(name, ".tmp")
	if p, ok := parsePoint(path); ok {
		return p.number, true
	}
	digits, _, _ := strings.Cut(name, "-")
	number, err := strconv.ParseInt(digits, 10, 64)
	return number, err == nil && pointFileName.MatchString(path)
}
