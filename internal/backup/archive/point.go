package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/backup"
	"shardkv/internal/shard"
)

// TimeLayout prints the time of a point exactly, so that the text selects that point.
const TimeLayout = "2006-01-02T15:04:05.000Z07:00"

const (
	pointsDir     = "points/"
	dataDir       = "data/"
	copyMark      = "-full" // in the names of a full copy's data files
	smallRequests = 16      // manifests that are read, or files that are removed, at once
)

var pointFileName = regexp.MustCompile(`^data/\d{10}-[0-9a-f]{16}(-full)?-g\d+-\d{7}\.zst$`)

// Point is an instant that can be restored. A chain is a full point and the increments after it.
type Point struct {
	ID          string    `json:"id"`
	Time        time.Time `json:"time"`
	Keys        int64     `json:"keys"`         // of the whole cluster
	StoredBytes int64     `json:"stored_bytes"` // of its own data files
	Full        bool      `json:"full"`

	number, base int64 // see lineage
}

// name returns the name of the point's manifest. It holds all of p, so List need not read manifests.
func (p Point) name() string {
	return fmt.Sprintf(pointsDir+"%010d-%d-%d-%d-%d-%s.json", p.number, p.base, p.Time.UnixMilli(), p.Keys, p.StoredBytes, p.ID)
}

func parsePoint(name string) (p Point, ok bool) {
	var ms int64
	_, err := fmt.Sscanf(name, pointsDir+"%d-%d-%d-%d-%d-%16s.json", &p.number, &p.base, &ms, &p.Keys, &p.StoredBytes, &p.ID)
	p.Time = time.UnixMilli(ms).UTC()
	p.Full = p.number == p.base
	return p, err == nil && p.name() == name && backupID.MatchString(p.ID) && 0 < p.base && p.base <= p.number
}

// lineage is the part of a manifest that only restore points have.
type lineage struct {
	Cluster  string `json:"cluster,omitempty"`
	Number   int64  `json:"number,omitempty"`   // consecutive at a destination, from 1
	Base     int64  `json:"base,omitempty"`     // the number of the newest full point that was finished before
	Previous string `json:"previous,omitempty"` // the name of the manifest before this one

	// Final says that the cluster was closed, so that another may be promoted. Since format 6.
	Final bool `json:"final,omitempty"`

	Term int64 `json:"term,omitempty"` // of the destination, if that has terms

	// Only increments have these. Their parent is the previous point.
	ParentChecksum string          `json:"parent_checksum,omitempty"`
	Replaced       backup.Replaced `json:"replaced,omitempty"`

	// Only a full copy has these. They name the increment of the same cut, whose place it takes.
	Increment         string `json:"increment,omitempty"`
	IncrementChecksum string `json:"increment_checksum,omitempty"`
}

// cutKey is the same for an increment and its full copy.
type cutKey struct {
	number int64
	id     string
}

func (p Point) cutKey() cutKey { return cutKey{p.number, p.ID} }

// chainStart returns the number of the last full point up to a number, or 0.
func chainStart(points []Point, number int64) (start int64) {
	for _, p := range points {
		if p.Full && p.number <= number {
			start = p.number
		}
	}
	return start
}

func (m *manifest) isParentOf(child *manifest) bool {
	return child.ParentChecksum == m.Checksum || m.Increment != "" && child.ParentChecksum == m.IncrementChecksum
}

func (m *manifest) point() Point {
	return Point{ID: m.ID, Time: m.Time, Keys: m.Keys, StoredBytes: m.StoredBytes, Full: m.Number == m.Base, number: m.Number, base: m.Base}
}

// replaces says whether m has all keys of a shard's database, so that those of older points do not count.
func (m *manifest) replaces(s shard.ID, db uint8) bool { return m.Replaced.Has(s, db) }

func (m *manifest) fileName(gid shard.GID, index int) string {
	prefix := m.ID
	if m.Increment != "" {
		prefix += copyMark
	}
	name := fmt.Sprintf("%s-g%d-%07d.zst", prefix, gid, index)
	if m.Number == 0 {
		return name
	}
	return fmt.Sprintf(dataDir+"%010d-%s", m.Number, name)
}

// extend makes m an increment of a point that is stored. base differs from the parent's once a full copy is finished.
func (m *manifest) extend(parent *manifest, base int64) {
	m.Base = base
	if base != parent.Base {
		m.Version = max(m.Version, withCopies)
	}
	m.Previous = parent.point().name()
	m.ParentChecksum = parent.Checksum
}

// writePoint stores the manifest of a point, and sets its checksum.
func writePoint(ctx context.Context, s Storage, m *manifest) error {
	data, err := seal(m, &m.manifestHeader)
	if err != nil {
		return err
	}
	return s.put(ctx, m.point().name(), data)
}

func readPoint(ctx context.Context, s Storage, name string) (manifest, error) {
	var m manifest
	err := readSealed(ctx, s, name, &m)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return manifest{}, damageError{s.path(name), "is missing"}
	case err != nil:
		return manifest{}, err
	case m.point().name() != name:
		return manifest{}, damageError{s.path(name), "holds another restore point"}
	case !m.validPoint():
		return manifest{}, damageError{s.path(name), "is malformed"}
	}
	return m, nil
}

// validPoint also ensures that the links of a chain lead backwards.
func (m *manifest) validPoint() bool {
	previous, ok := parsePoint(m.Previous)
	sameChain := previous.base == m.Base || m.Version >= withCopies
	linked := m.Number == m.Base || ok && previous.number == m.Number-1 && sameChain
	return linked && m.valid(pointFileName) && m.Shards > 0 && m.Shards <= shard.MaxShards
}

// readPoints reads many manifests, and returns the damage of each. Any other error ends it.
func readPoints(ctx context.Context, s Storage, points []Point) (manifests []manifest, damage []error, err error) {
	manifests = make([]manifest, len(points))
	damage = make([]error, len(points))
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(smallRequests)
	for i, p := range points {
		readers.Go(func() error {
			manifests[i], damage[i] = readPoint(ctx, s, p.name())
			manifests[i].Resume = nil // Those of a long chain would take much memory.
			if isDamage(damage[i]) {
				return nil
			}
			return damage[i]
		})
	}
	return manifests, damage, readers.Wait()
}

// readChain returns the manifests that a point needs, from its own back to the nearest full one.
func readChain(ctx context.Context, s Storage, p Point) ([]manifest, error) {
	if p.number == 0 {
		m, err := readManifest(ctx, s)
		return []manifest{m}, err
	}
	points, err := listPoints(ctx, s)
	if err != nil {
		return nil, err
	}
	first := chainStart(points, p.base)
	points = slices.DeleteFunc(points, func(q Point) bool { return q.number < first || q.number > p.number })
	manifests, damage, err := readPoints(ctx, s, points)
	if err != nil {
		return nil, err
	}
	index := map[cutKey]int{}
	for i, q := range points {
		index[q.cutKey()] = i
	}
	var chain []manifest
	for name := p.name(); ; name = chain[len(chain)-1].Previous {
		wanted, _ := parsePoint(name)
		i, listed := index[wanted.cutKey()]
		switch {
		case !listed:
			err = damageError{s.path(name), "is missing"}
		case damage[i] != nil:
			err = damage[i]
		case len(chain) > 0 && !manifests[i].isParentOf(&chain[len(chain)-1]):
			err = damageError{s.path(name), "was replaced"}
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %s", err, hintDamagedPoint)
		}
		chain = append(chain, manifests[i])
		if points[i].Full {
			return chain, nil
		}
	}
}
