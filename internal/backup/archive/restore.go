package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/backup/delta"
	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
)

const (
	loadTimeout        = 20 * time.Second // outlasts an election
	checkpointInterval = time.Second
	// expiryMargin covers the time until a record is stored, and the difference between the clocks.
	expiryMargin = 2 * time.Minute
)

// ErrOtherKeys is wrapped by a restore that refuses to begin because the cluster has keys.
var ErrOtherKeys = errors.New("the cluster is not empty: it holds keys that this restore has not written")

var errOtherFunctions = errors.New("the cluster has libraries of functions, which would mix with those of the backup; " +
	"run FUNCTION FLUSH, or keep the libraries and restore only the keys with --match '*'")

// Restore verifies a backup or a point, and loads it into a cluster that is empty, or holds
// nothing but an interrupted restore of the same. Keys that match a pattern of exclude are
// left out of the backup, and ignored in the cluster. The records of ONCE are replaced too,
// unless the clients of excluded keys may still need them.
func Restore(ctx context.Context, o Options, from Source, exclude ...string) (Summary, error) {
	from.once = len(exclude) == 0
	m, points, err := from.open(ctx, o, excluding(exclude))
	if err != nil {
		return Summary{}, err
	}
	defer m.close()
	if err := m.checkSettingsAllowed(ctx); err != nil {
		return Summary{}, err
	}
	r := restore{merged: m, listed: points, exclude: exclude}
	r.target, err = r.marker(ctx, backup.GetMarker, 0)
	if err != nil {
		return Summary{}, err
	}
	if !from.Settings || m.settings() == nil { // Otherwise the caches are about to change.
		if err := m.checkCaches(nil); err != nil {
			return Summary{}, err
		}
	}
	first, err := r.prepare(ctx)
	if err != nil {
		return Summary{}, err
	}
	m.reportLeftOut(m.Warn)
	if err := r.load(ctx, first); err != nil {
		return Summary{}, m.hintRepeat(fmt.Errorf("%w; the restore is incomplete", err))
	}
	if m.filter != nil {
		m.Keys = m.wantedKeys
	}
	return m.Summary, m.restoreFeeds(ctx)
}

// excluding returns the filter for some patterns. They apply neither to libraries nor to the markers of restores.
func excluding(patterns []string) func(db uint8, key []byte) bool {
	if len(patterns) == 0 {
		return nil
	}
	return func(db uint8, key []byte) bool {
		return db == kv.FunctionDB || backup.IsMarker(db, key) || glob.Filter{Exclude: patterns}.Keeps(key)
	}
}

type restore struct {
	*merged
	listed  []Point
	target  backup.Marker // as it was before this run
	exclude []string      // for the nodes, which refuse clients' writes to all other keys
}

// prepare checks the cluster, and returns the first file to load.
func (r restore) prepare(ctx context.Context) (from int, err error) {
	marker := r.target
	if !marker.Exists {
		return 0, r.advise(r.begin(ctx), marker)
	}
	// This tells the nodes again, so that no write follows the comparison.
	if _, err := r.marker(ctx, backup.CreateMarker, 0); err != nil {
		return 0, err
	}
	err = r.withCut(ctx, backup.CutRequest{}, func(cut *delta.Cut) error {
		from, err = r.resume(ctx, cut, min(marker.Files, len(r.files)))
		return err
	})
	return from, err
}

// begin marks an empty cluster. The second count notices what was written before the nodes refused
// writes, and a restore of another backup that has begun at the same time.
func (r restore) begin(ctx context.Context) error {
	if err := r.requireAtMost(ctx, 0); err != nil {
		return err
	}
	_, err := r.marker(ctx, backup.CreateMarker, 0)
	if err == nil {
		err = r.requireAtMost(ctx, 1)
	}
	if err != nil { // Nothing is restored yet, so clients may write again. If this fails, status tells of the marker.
		_, _ = r.marker(ctx, backup.DeleteMarker, 0)
	}
	return err
}

// advise says what to do about a cluster that is not empty.
func (r restore) advise(err error, marker backup.Marker) error {
	if err != ErrOtherKeys && err != errOtherFunctions {
		return err
	}
	flush := "FLUSHALL"
	if r.features.Functions {
		flush = "FLUSHALL and all libraries with FUNCTION FLUSH"
	}
	for _, p := range r.listed {
		if p.ID == marker.Unfinished {
			return fmt.Errorf("the cluster is not empty: it holds an interrupted restore of another point; go on with --at %s, or delete all keys with %s", exactTime(p.Time), flush)
		}
	}
	if err == errOtherFunctions {
		return err
	}
	return fmt.Errorf("%w; restore into a new cluster, or delete all keys with %s, or keep them and add the missing keys with --match '*'", err, flush)
}

// resume checks that the cluster has only the marker and values of the backup. It goes
// back before the marker if restored keys were deleted since.
func (r restore) resume(ctx context.Context, cut *delta.Cut, from int) (int, error) {
	c := newComparison(r.Keys, cut.Time)
	defer c.close()
	err := r.eachWanted(ctx, cut, func(rec backup.Record) error {
		if rec.DB == backup.MarkerDB && string(rec.Key) == backup.MarkerPrefix+r.ID || rec.DB == kv.FunctionDB && !r.features.Functions {
			return nil
		}
		return c.add(rec, inCluster)
	})
	if err != nil {
		return 0, err
	}
	err = r.each(ctx, "comparing", 0, func(file int, rec backup.Record) error {
		if rec.IsOnce() { // The cut does not show those.
			return nil
		}
		if kv.Expired(kv.Value{ExpireAt: rec.ExpireAt}, cut.Time) {
			return c.add(rec, expired)
		}
		return c.add(rec, int64(file))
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
func (r restore) nameKey(ctx context.Context, cut *delta.Cut, c *comparison, m mismatch) error {
	return cut.EachRecord(ctx, func(rec backup.Record) error {
		if c.keyHash(rec) != m.key {
			return nil
		}
		if rec.DB == kv.FunctionDB {
			return errors.New("the cluster's libraries of functions differ from the backup: run FLUSHALL and FUNCTION FLUSH, and restore again")
		}
		why := "is not in the backup"
		if m.inBackup {
			why = "differs from the backup"
		}
		return fmt.Errorf("the cluster is not empty: the key %.100q in database %d %s, so a client has written since the restore began; "+
			"delete all keys with FLUSHALL, and restore again", rec.Key, kv.DBNumber(rec.DB), why)
	})
}

// requireAtMost counts the keys of all databases in a cut, until they are too many.
// The cluster may have libraries only if the backup has none.
func (r restore) requireAtMost(ctx context.Context, keys int64) error {
	return r.withCut(ctx, backup.CutRequest{}, func(cut *delta.Cut) error {
		return r.eachWanted(ctx, cut, func(rec backup.Record) error {
			if rec.DB == kv.FunctionDB && r.features.Functions {
				return errOtherFunctions
			}
			if rec.BeginsKey() {
				keys--
			}
			if keys < 0 {
				return ErrOtherKeys
			}
			return nil
		})
	})
}

// eachWanted is EachRecord without the excluded keys.
func (r restore) eachWanted(ctx context.Context, cut *delta.Cut, fn func(backup.Record) error) error {
	return cut.EachRecord(ctx, func(rec backup.Record) error {
		if r.filter != nil && !r.filter(rec.DB, rec.Key) {
			return nil
		}
		return fn(rec)
	})
}

// load stores the records in order, since a key may have several, and removes the marker.
func (r restore) load(ctx context.Context, from int) error {
	shared := r.filter != nil // The cluster may have excluded keys, which the saved caches must not evict.
	if err := r.restoreCaches(ctx, backup.SettingsRequest{Replace: !shared, KeysFollow: shared}); err != nil {
		return err
	}
	if err := r.checkCaches(nil); err != nil {
		return err
	}
	if r.source.once && from == 0 {
		req := backup.MarkerRequest{Op: backup.UpdateMarker, Backup: r.ID, DropOnce: true}
		if err := r.retry(ctx, loadTimeout, backup.PathMarker, req, new(backup.Marker)); err != nil {
			return err
		}
	}
	// A resumed restore may begin within a hash, whose earlier fields then count as lasting.
	l := loader{restore: r, now: time.Now().UnixMilli(), fieldsEnd: math.MaxInt64}
	err := r.each(ctx, "restoring", from, func(file int, rec backup.Record) error { return l.add(ctx, file, rec) })
	if err == nil {
		err = l.flush(ctx)
	}
	if err == nil {
		err = r.checkpoint(ctx, len(r.files))
	}
	if err == nil {
		err = r.checkCaches(nil) // One may have been set meanwhile.
	}
	if err == nil {
		err = r.restoreOtherSettings(ctx, true)
	}
	if err == nil {
		_, err = r.marker(ctx, backup.DeleteMarker, 0)
	}
	if err == nil && r.ofPoint {
		l.endKey()
		r.warnExpired(l.expired)
	}
	return err
}

// loader gathers records into pages, since little may count of each file of a chain.
type loader struct {
	restore
	page      []byte
	first     int       // the file in which the page begins
	recorded  time.Time // the last checkpoint
	now       int64
	expired   int64 // keys that were alive at the point, and are not now
	expiry    int64 // of the present key, by its records so far
	fieldsEnd int64 // the same by its fields alone
}

func (l *loader) endKey() {
	if l.Time.UnixMilli() < l.expiry && l.expiry <= l.now {
		l.expired++
	}
	l.expiry = 0
	l.fieldsEnd = 0
}

func (l *loader) add(ctx context.Context, file int, rec backup.Record) error {
	if rec.Offset == 0 {
		l.endKey()
	}
	// A cache drops the later records of a missing key, which it takes to be evicted. But a hash
	// is also missing if all its fields so far have expired, and then this record must begin it.
	if rec.Type == kv.Hash && l.fieldsEnd < time.Now().Add(expiryMargin).UnixMilli() {
		rec.EarlierExpiry = l.fieldsEnd
	}
	fields := rec
	fields.ExpireAt = 0
	l.fieldsEnd = max(l.fieldsEnd, fields.LastExpiry())
	if !rec.IsOnce() {
		l.expiry = min(l.fieldsEnd, cmp.Or(rec.ExpireAt, math.MaxInt64))
	}
	if len(l.page) == 0 {
		l.first = file
	}
	l.page = rec.Append(l.page)
	if len(l.page) < backup.PageBytes {
		return nil
	}
	return l.flush(ctx)
}

func (l *loader) flush(ctx context.Context) error {
	page := l.page
	if len(page) == 0 {
		return nil
	}
	l.page = make([]byte, 0, cap(page)) // a request that failed may still read the old one
	if time.Since(l.recorded) >= checkpointInterval {
		l.recorded = time.Now()
		if err := l.checkpoint(ctx, l.first); err != nil {
			return err
		}
	}
	return l.retry(ctx, loadTimeout, backup.PathLoad, page, new(struct{}))
}

func (r restore) checkpoint(ctx context.Context, files int) error {
	marker, err := r.marker(ctx, backup.UpdateMarker, files)
	if err == nil && !marker.Exists {
		return errors.New("another client has flushed the cluster or finished this restore")
	}
	return err
}

func (r restore) marker(ctx context.Context, op backup.MarkerOp, files int) (m backup.Marker, err error) {
	req := backup.MarkerRequest{Op: op, Backup: r.ID, Files: files, Exclude: r.exclude}
	err = r.retry(ctx, loadTimeout, backup.PathMarker, req, &m)
	return m, err
}
