package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"shardkv/internal/version"
)

// destination is a storage of restore points that this process has locked. One goroutine
// may add points while another prunes.
type destination struct {
	storage Storage
	lock    lock

	mu      sync.Mutex // held while the catalog is read or written
	catalog catalog
	writer  catalogWriter
	claimed bool    // the stored catalog has named this follower
	bases   []Point // the full points, oldest first
	swept   int64   // no file of a lower number is left; only for the goroutine that prunes
}

// openDestination also returns the newest point, or the zero Point. With force it takes the lock from a living follower.
func openDestination(ctx context.Context, s Storage, force bool) (*destination, Point, error) {
	// The first look spares a plain backup the lock file.
	if c, err := readCatalog(ctx, s); err != nil || c.Follower == "" {
		if _, err := readForFollower(ctx, s); err != nil {
			return nil, Point{}, err
		}
	}
	l, err := s.lock(ctx, force)
	if err != nil {
		return nil, Point{}, err
	}
	found, err := readForFollower(ctx, s)
	if err == nil {
		err = found.catalog.readTerms(ctx, s)
	}
	if err != nil {
		l.release()
		return nil, Point{}, err
	}
	d := &destination{storage: s, lock: l, catalog: found.catalog, writer: catalogWriter{storage: s}}
	d.catalog.Follower = rand.Text()
	var newest Point
	for _, p := range found.points {
		newest = p
		if p.Full {
			d.bases = append(d.bases, p)
		}
	}
	return d, newest, nil
}

// readForFollower is readContents that accepts an empty storage, and refuses one of Create.
func readForFollower(ctx context.Context, s Storage) (contents, error) {
	names, err := s.list(ctx, "")
	if err != nil {
		return contents{}, err
	}
	if !slices.Contains(names, manifestName) {
		if slices.ContainsFunc(names, func(name string) bool { return dataFileName.MatchString(strings.TrimSuffix(name, ".tmp")) }) {
			return contents{}, plainBackupError(s)
		}
		if points, err := listPoints(ctx, s); err != nil || len(points) == 0 {
			return contents{catalog: catalog{Oldest: 1}}, err
		}
	}
	found, err := readContents(ctx, s)
	if found.plain {
		return contents{}, plainBackupError(s)
	}
	if err != nil || found.catalogDamage == nil {
		return found, err
	}
	m, err := readPoint(ctx, s, found.points[len(found.points)-1].name())
	found.catalog.Cluster = m.Cluster
	return found, err
}

func plainBackupError(s Storage) error {
	return conflictError(fmt.Sprintf("%s already holds a backup of `backup create`, or part of one: choose another destination", s.path("")))
}

func otherClusterError(s Storage, owner, cluster string) error {
	return conflictError(fmt.Sprintf("%s holds restore points of another cluster (%.40s, not %.40s): check --addr; "+
		"a new cluster needs a new destination, even if it was restored from this one; "+
		"if this cluster is to be a standby, run `shardkv standby demote` first", s.path(""), owner, cluster))
}

func disappearedError(path string) error {
	return fmt.Errorf("%s has disappeared: bring the destination back, or restart `backup follow`", path)
}

// claim binds the destination to a cluster and to this follower, unless that is done.
func (d *destination) claim(ctx context.Context, cluster string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.catalog.Cluster != "" && d.catalog.Cluster != cluster {
		return otherClusterError(d.storage, d.catalog.Cluster, cluster)
	}
	if d.claimed {
		return nil
	}
	d.catalog.Cluster = cluster
	err := d.replaceCatalog(ctx)
	d.claimed = err == nil
	return err
}

// noteVersion has the next catalog tell a standby that the owner is finalized.
func (d *destination) noteVersion(v version.Cluster) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.catalog.ClusterVersion = v
}

// takeOver is claim for a cluster that is promoted, with a new term or only in the catalog. The catalog's
// format keeps older releases away, whose followers would not close their cluster.
func (d *destination) takeOver(ctx context.Context, cluster string, newest Point, withTerm bool) error {
	if former := d.catalog.Cluster; former != cluster {
		d.catalog.addFormer(former, newest.Time.UnixMilli())
	}
	if withTerm {
		if err := d.beginTerm(ctx, cluster, newest); err != nil {
			return err
		}
	}
	d.catalog.Version = max(d.catalog.Version, withCopies)
	d.catalog.Cluster = cluster
	d.catalog.Newest = newest.name()
	if err := d.claim(ctx, cluster); !withTerm || !isFull(err) {
		return err
	}
	return nil // The term is enough.
}

// replaceCatalog also works on a full disk, since pruning needs it. The caller holds d.mu.
func (d *destination) replaceCatalog(ctx context.Context) error {
	return d.guard(ctx, func(ctx context.Context) error {
		return d.lock.withReserve(func() error { return d.writer.write(ctx, d.catalog) })
	})
}

// guard calls fn if the destination is still this follower's. The catalog reveals a follower
// that came and went while this one was suspended. The caller holds d.mu.
func (d *destination) guard(ctx context.Context, fn func(context.Context) error) error {
	return d.guardTerm(ctx, func(ctx context.Context) error {
		stored, err := readCatalog(ctx, d.storage)
		missing := errors.Is(err, fs.ErrNotExist)
		switch {
		case missing && d.claimed:
			return disappearedError(d.storage.path(manifestName))
		case missing, isDamage(err): // the next write repairs it
		case err != nil:
			return err
		case stored.Follower == "":
			return plainBackupError(d.storage)
		case stored.Term < d.catalog.Term: // It was written late.
		case stored.Follower != d.catalog.Follower && (d.claimed || stored.Checksum != d.catalog.Checksum):
			return inUseError(d.storage)
		}
		return fn(ctx)
	})
}

// check fails if the destination is down, or no longer this follower's.
func (d *destination) check(ctx context.Context) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.guard(ctx, func(context.Context) error { return nil })
}

// commit adds a point whose data files are stored. After an error the point may exist or
// not, so the caller must repeat the call before it adds another.
//
// The catalog names the point only if the lock has outlasted the write of its manifest. Every
// successor then sees the point and goes on from it, so a standby never applies a stray.
func (d *destination) commit(ctx context.Context, m *manifest) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := m.point()
	m.Term = d.catalog.Term
	err := d.guard(ctx, func(ctx context.Context) error {
		if err := writePoint(ctx, d.storage, m); err != nil {
			return err
		}
		d.catalog.Newest = p.name()
		return d.lock.guard(ctx, func(ctx context.Context) error { return d.writer.write(ctx, d.catalog) })
	})
	if err == nil && p.Full {
		d.bases = append(d.bases, p)
	}
	return err
}

// commitCopy is commit for a full copy. The catalog first gets the format that keeps older releases
// away, which would take the two manifests of a cut for damage.
func (d *destination) commitCopy(ctx context.Context, m *manifest) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.guard(ctx, func(ctx context.Context) error {
		d.catalog.Version = max(d.catalog.Version, withCopies)
		if err := d.writer.write(ctx, d.catalog); err != nil {
			return err
		}
		return writePoint(ctx, d.storage, m)
	})
}

// addBase lets pruning remove the points before a full copy.
func (d *destination) addBase(p Point) {
	d.mu.Lock()
	defer d.mu.Unlock()
	bases := append(slices.Clone(d.bases), p) // Pruning may be reading the old slice.
	slices.SortStableFunc(bases, func(a, b Point) int { return cmp.Compare(a.number, b.number) })
	d.bases = bases
}
