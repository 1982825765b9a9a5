package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
)

const (
	loadTimeout        = 20 * time.Second // outlasts an election
	checkpointInterval = time.Second
)

var errOtherKeys = errors.New("the cluster is not empty: it holds keys that this restore has not written; " +
	"restore into a new cluster, or delete all keys with FLUSHALL")

var errOtherFunctions = errors.New("the cluster has libraries of functions, which would mix with those of the backup; keep clients away, then run FUNCTION FLUSH")

// Restore verifies a backup and loads it into a cluster that is empty, or holds nothing
// but an interrupted restore of the same backup.
func Restore(ctx context.Context, o Options) (Summary, error) {
	m, err := readManifest(ctx, o.Storage)
	if err != nil {
		return Summary{}, err
	}
	r := restore{o, m}
	from, err := r.prepare(ctx)
	if err != nil {
		return Summary{}, err
	}
	if err := r.load(ctx, from); err != nil {
		return Summary{}, fmt.Errorf("%w; the restore is incomplete: run the same command again to go on", err)
	}
	return m.Summary, nil
}

type restore struct {
	Options
	manifest manifest
}

// prepare checks the backup and the cluster, and returns the first file to load.
func (r restore) prepare(ctx context.Context) (from int, err error) {
	if err := r.verify(ctx, r.manifest); err != nil {
		return 0, err
	}
	marker, err := r.marker(ctx, backup.GetMarker, 0)
	if err != nil {
		return 0, err
	}
	if r.manifest.Version == withFunctions && !marker.TakesFunctions {
		return 0, errors.New("a backup with functions needs cluster version 3: upgrade every node, then run `shardkv upgrade finalize`")
	}
	if !marker.Exists {
		return 0, r.begin(ctx)
	}
	err = r.withCut(ctx, func(cut backup.Cut) error {
		from, err = r.resume(ctx, cut, min(marker.Files, len(r.manifest.Files)))
		return err
	})
	return from, err
}

// begin marks an empty cluster. The second count notices a restore of another backup
// that has begun at the same time.
func (r restore) begin(ctx context.Context) error {
	if err := r.requireAtMost(ctx, 0); err != nil {
		return err
	}
	if _, err := r.marker(ctx, backup.CreateMarker, 0); err != nil {
		return err
	}
	return r.requireAtMost(ctx, 1)
}

// resume checks that the cluster has only the marker and values of the backup. It goes
// back before the marker if restored keys were deleted since.
func (r restore) resume(ctx context.Context, cut backup.Cut, from int) (int, error) {
	c, err := newComparison(r.manifest.Keys)
	if err != nil {
		return 0, err
	}
	defer c.close()
	err = r.eachRecord(ctx, cut, func(rec backup.Record) error {
		if rec.DB == backup.MarkerDB && string(rec.Key) == backup.MarkerPrefix+r.manifest.ID || rec.DB == kv.FunctionDB && r.manifest.Version != withFunctions {
			return nil
		}
		return c.add(rec, inCluster)
	})
	if err != nil {
		return 0, err
	}
	err = r.eachFile(ctx, "comparing", r.manifest.Files, func(i int, records []byte, err error) error {
		if err != nil {
			return err
		}
		return backup.EachRecord(records, func(rec backup.Record) error {
			if kv.Expired(kv.Value{ExpireAt: rec.ExpireAt}, cut.Time) {
				return c.add(rec, expired)
			}
			return c.add(rec, int64(i))
		})
	})
	if err == nil {
		from, err = c.join(ctx, from)
	}
	if m, ok := errors.AsType[mismatch](err); ok {
		err = cmp.Or(r.nameKey(ctx, cut, c, m), err)
	}
	return from, err
}

// nameKey finds the key of a mismatch, and returns the error that names it.
func (r restore) nameKey(ctx context.Context, cut backup.Cut, c *comparison, m mismatch) error {
	return r.eachRecord(ctx, cut, func(rec backup.Record) error {
		if c.keyHash(rec) != m.key {
			return nil
		}
		if rec.DB == kv.FunctionDB {
			return errOtherFunctions
		}
		why := "is not in the backup"
		if m.inBackup {
			why = "differs from the backup"
		}
		return fmt.Errorf("the cluster is not empty: the key %.100q in database %d %s, so a client has written since the restore began; "+
			"keep clients away, then delete that key, or all keys with FLUSHALL", rec.Key, rec.DB, why)
	})
}

// requireAtMost counts the keys of all databases in a cut, until they are too many.
// The cluster may have libraries only if the backup has none.
func (r restore) requireAtMost(ctx context.Context, keys int64) error {
	return r.withCut(ctx, func(cut backup.Cut) error {
		return r.eachRecord(ctx, cut, func(rec backup.Record) error {
			if rec.DB == kv.FunctionDB && r.manifest.Version == withFunctions {
				return errOtherFunctions
			}
			if rec.BeginsKey() {
				keys--
			}
			if keys < 0 {
				return errOtherKeys
			}
			return nil
		})
	})
}

func (r restore) eachRecord(ctx context.Context, cut backup.Cut, fn func(backup.Record) error) error {
	for _, src := range cut.Sources {
		if err := r.eachPage(ctx, cut, src, func(page backup.Page, _ uint) error { return backup.EachRecord(page.Records, fn) }); err != nil {
			return err
		}
	}
	return nil
}

// load stores the files in order, since a key may go on in the next, and removes the marker.
func (r restore) load(ctx context.Context, from int) error {
	var recorded time.Time
	err := r.eachFile(ctx, "restoring", r.manifest.Files[from:], func(i int, records []byte, err error) error {
		if err == nil && time.Since(recorded) >= checkpointInterval {
			recorded, err = time.Now(), r.checkpoint(ctx, from+i)
		}
		if err != nil {
			return err
		}
		return r.retry(ctx, loadTimeout, backup.PathLoad, records, new(struct{}))
	})
	if err == nil {
		err = r.checkpoint(ctx, len(r.manifest.Files))
	}
	if err == nil {
		_, err = r.marker(ctx, backup.DeleteMarker, 0)
	}
	return err
}

func (r restore) checkpoint(ctx context.Context, files int) error {
	marker, err := r.marker(ctx, backup.UpdateMarker, files)
	if err == nil && !marker.Exists {
		return errors.New("another client has flushed the cluster or finished this restore")
	}
	return err
}

func (r restore) marker(ctx context.Context, op backup.MarkerOp, files int) (m backup.Marker, err error) {
	req := backup.MarkerRequest{Op: op, Backup: r.manifest.ID, Files: files}
	err = r.retry(ctx, loadTimeout, backup.PathMarker, req, &m)
	return m, err
}
