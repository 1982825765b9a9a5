package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
)

// List returns the restore points at a destination, oldest first. A plain backup has one.
// A point that has lost its manifest is included, so that nobody takes its predecessor for it.
func List(ctx context.Context, o Options) ([]Point, error) {
	found, err := readContents(ctx, o.Storage)
	if err != nil {
		return nil, err
	}
	if found.plain {
		m, err := readManifest(ctx, o.Storage)
		return []Point{m.point()}, err
	}
	if len(found.points) == 0 {
		return nil, noPointError(o.Storage)
	}
	if found.catalogDamage != nil {
		o.Warn(found.catalogDamage.Error() + ", but the restore points do not need it")
	}
	if found.gaps {
		o.Warn(fmt.Sprintf("files are missing in %s: `backup verify` shows which points can be restored", o.Storage.path(pointsDir)))
	}
	return found.points, nil
}

// BeginsSkippingCaches says whether p was saved with --skip-caches and the point before it was not.
// It says no if it cannot read them.
func BeginsSkippingCaches(ctx context.Context, o Options, p Point) bool {
	m, err := readPoint(ctx, o.Storage, p.name())
	if _, linked := parsePoint(m.Previous); err != nil || !linked || !m.SkippedCaches {
		return false
	}
	before, err := readPoint(ctx, o.Storage, m.Previous)
	return err == nil && !before.SkippedCaches
}

func noPointError(s Storage) error {
	return fmt.Errorf("%s has no restore point yet: wait until `backup follow` has saved the first", s.path(""))
}

// contents is what a destination holds.
type contents struct {
	plain         bool // a backup of Create; the other fields are empty
	catalog       catalog
	catalogDamage error
	points        []Point
	gaps          bool // manifests are missing
}

// readContents may run while a follower saves and prunes.
func readContents(ctx context.Context, s Storage) (contents, error) {
	for {
		c, err := readCatalog(ctx, s)
		if err != nil {
			return readWithoutCatalog(ctx, s, err)
		}
		if c.Follower == "" {
			return contents{plain: true}, nil
		}
		points, err := listPoints(ctx, s)
		if err != nil {
			return contents{}, err
		}
		if !pruned(ctx, s, c.Oldest) {
			found := contents{catalog: c}
			err := found.add(ctx, s, points)
			return found, err
		}
	}
}

// pruned says whether a follower has pruned the point with a number by now.
func pruned(ctx context.Context, s Storage, number int64) bool {
	c, err := readCatalog(ctx, s)
	return err == nil && c.Oldest > number
}

// readWithoutCatalog keeps the loss of one small file from costing all points.
func readWithoutCatalog(ctx context.Context, s Storage, cause error) (contents, error) {
	found := contents{catalogDamage: cause}
	if errors.Is(cause, fs.ErrNotExist) {
		found.catalogDamage = damageError{s.path(manifestName), "is missing"}
	} else if !isDamage(cause) {
		return contents{}, cause
	}
	points, err := listPoints(ctx, s)
	if err != nil || len(points) == 0 { // the reader of a plain backup may lack the right to list
		return contents{}, explainManifest(s, cause)
	}
	found.catalog.Oldest = points[0].base
	err = found.add(ctx, s, points)
	return found, err
}

// add takes the listed points that are not pruned, and the missing ones that another file names.
func (c *contents) add(ctx context.Context, s Storage, listed []Point) error {
	next := c.catalog.Oldest
	for _, p := range listed {
		if p.number < c.catalog.Oldest {
			continue
		}
		if p.number > next {
			c.gaps = true
			m, err := readPoint(ctx, s, p.name())
			if err != nil && !isDamage(err) {
				return err
			}
			if previous, ok := parsePoint(m.Previous); ok {
				c.points = append(c.points, previous)
			}
		}
		c.points = append(c.points, p)
		next = p.number + 1
	}
	if newest, ok := parsePoint(c.catalog.Newest); ok && newest.number >= next {
		c.gaps = true
		c.points = append(c.points, newest)
	}
	return nil
}

// listPoints returns the points that have a manifest, by number. A full copy takes the place of its increment.
func listPoints(ctx context.Context, s Storage) ([]Point, error) {
	names, err := s.list(ctx, pointsDir)
	slices.Sort(names)
	var points []Point
	full := map[cutKey]bool{}
	for _, name := range names {
		if p, ok := parsePoint(pointsDir + name); ok {
			points = append(points, p)
			if p.Full {
				full[p.cutKey()] = true
			}
		}
	}
	if err != nil {
		return nil, err
	}
	return withoutStrays(ctx, s, slices.DeleteFunc(points, func(p Point) bool { return !p.Full && full[p.cutKey()] }))
}
