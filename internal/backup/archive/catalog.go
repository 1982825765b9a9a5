package archive

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"shardkv/internal/version"
)

const (
	catalogsDir = "catalogs/"
	copyRetry   = time.Hour
)

// catalog is manifest.json at a destination of restore points. Its name keeps `backup create`
// of every release away, and its version keeps old releases from restoring.
//
// In a bucket the catalog is a series. manifest.json is then only a copy for release 0.4, which is
// replaced when it would mislead that release, and only if the bucket allows it.
type catalog struct {
	manifestHeader
	Cluster  string `json:"cluster"`
	Follower string `json:"follower"` // a random id of the Writer; empty in a plain backup
	Oldest   int64  `json:"oldest"`   // points with lower numbers are pruned
	Newest   string `json:"newest"`   // the name of a manifest, so that its loss is noticed

	// Former has the time in ms of the last point of each cluster that a promotion has replaced. Since format 6.
	Former map[string]int64 `json:"former,omitempty"`

	// Term is the destination's highest when the catalog was written. With terms, Cluster and Former are only copies.
	Term  int64 `json:"term,omitempty"`
	terms terms // only after adopt

	// ClusterVersion is that of the Cluster, from 9 on. Release 0.8.0 ignores and drops it.
	ClusterVersion version.Cluster `json:"cluster_version,omitempty"`

	InSeries bool   `json:"in_series,omitempty"` // the newest catalog is in catalogsDir, and manifest.json only a copy
	Replaces string `json:"replaces,omitempty"`  // the checksum of a manifest.json that is older than the series
}

func (c *catalog) addFormer(cluster string, lastPoint int64) {
	if c.Former == nil {
		c.Former = map[string]int64{}
	}
	c.Former[cluster] = lastPoint
}

func readCatalog(ctx context.Context, s Storage) (catalog, error) {
	var root catalog
	if err := readSealed(ctx, s, manifestName, &root); err != nil {
		return catalog{}, err
	}
	if root.Follower == "" {
		return root, nil
	}
	for gone := ""; ; {
		name, err := series{s, catalogsDir}.newest(ctx)
		switch {
		case err != nil:
			return catalog{}, err
		case name == "" && !root.InSeries:
			return root, nil
		case name == "" || name == gone:
			return catalog{}, damageError{s.path(catalogsDir + name), "is missing"}
		}
		var newest catalog
		err = readSealed(ctx, s, catalogsDir+name, &newest)
		if errors.Is(err, fs.ErrNotExist) { // the follower has just replaced it
			gone = name
			continue
		}
		if err == nil && !root.InSeries && root.Checksum != newest.Replaces { // a follower without series came later
			return root, nil
		}
		return newest, err
	}
}

// catalogWriter writes the catalogs of one follower.
type catalogWriter struct {
	storage   Storage
	retryCopy time.Time // until then manifest.json is left as it is, since the bucket has refused it
}

func (w *catalogWriter) write(ctx context.Context, c catalog) error {
	c.Version = max(c.Version, withPoints)
	c.InSeries = !w.storage.overwrites()
	c.Replaces = ""
	if !c.InSeries {
		return w.writeCopy(ctx, c)
	}
	var root catalog
	unread := readSealed(ctx, w.storage, manifestName, &root)
	missing := errors.Is(unread, fs.ErrNotExist)
	if unread != nil && !missing && !isDamage(unread) {
		return unread
	}
	if !root.InSeries {
		c.Replaces = root.Checksum
	}
	if err := w.addToSeries(ctx, c); err != nil {
		return err
	}
	if missing {
		return w.writeCopy(ctx, c)
	}
	if time.Now().After(w.retryCopy) && (root.Follower != c.Follower || root.Oldest != c.Oldest) {
		tidying, cancel := context.WithTimeout(ctx, tidyTimeout)
		defer cancel()
		if w.writeCopy(tidying, c) != nil {
			w.retryCopy = time.Now().Add(copyRetry)
		}
	}
	return nil
}

func (w *catalogWriter) addToSeries(ctx context.Context, c catalog) error {
	data, err := seal(&c, &c.manifestHeader)
	if err != nil {
		return err
	}
	catalogs := series{w.storage, catalogsDir}
	old, err := catalogs.newest(ctx)
	if err != nil {
		return err
	}
	return catalogs.replace(ctx, old, c.Follower+".json", data)
}

func (w *catalogWriter) writeCopy(ctx context.Context, c catalog) error {
	data, err := seal(&c, &c.manifestHeader)
	if err != nil {
		return err
	}
	return w.storage.put(ctx, manifestName, data)
}
