package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/backup"
	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
)

// Small keys share a transaction up to these limits, which keep it within one log entry.
const (
	batchKeys  = 1000
	batchItems = 3000
	batchBytes = 512 << 10

	// After maxFailures batches in a row have failed, the cluster counts as down. Splitting a
	// full batch down to its one bad key can fail 11 times in a row.
	maxFailures = 16

	transactions = 4                // at once
	largeTimeout = 90 * time.Second // for which a large key is sent again, since a try may be long
)

var errInDoubt = errors.New("check the keys named above, since another run may restore them twice")

// Match chooses the keys that RestoreKeys restores, and how.
type Match struct {
	backup.KeysMode
	Keys glob.Filter
	DB   *uint8 // nil: all databases
	ToDB *uint8 // nil: each key stays in its database

	// Restored, if set, is told of each key that is created or replaced by another value, by one goroutine at a time.
	Restored func(kv.Key, backup.Outcome)
}

func (m Match) filter() func(db uint8, key []byte) bool {
	return func(db uint8, key []byte) bool {
		if backup.IsMarker(db, key) || db == kv.FunctionDB || m.DB != nil && db != *m.DB {
			return false
		}
		return m.Keys.Keeps(key)
	}
}

// KeyCounts says what became of the keys that matched.
type KeyCounts struct {
	Matched   int64 `json:"matched"`
	Restored  int64 `json:"restored"`
	Replaced  int64 `json:"replaced"` // of those restored
	Kept      int64 `json:"kept"`
	Differ    int64 `json:"differ"`    // of those kept, the ones that are known to differ
	Unchanged int64 `json:"unchanged"` // of those that a dry run replaces
	Expired   int64 `json:"expired"`
	Failed    int64 `json:"failed"`
}

// RestoreKeys verifies a backup or a point, and restores some of its keys into a cluster that
// may be serving. It names to Warn each kept key that differs. It also names each key that fails or whose
// outcome is unknown, counts it as Failed and goes on, unless the cluster seems to be down.
func RestoreKeys(ctx context.Context, o Options, from Source, match Match) (Summary, KeyCounts, error) {
	r := &keyRestore{Options: o, match: match}
	o.Progress = func(at Progress) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.Progress(at)
	}
	m, _, err := from.open(ctx, o, match.filter())
	if err != nil {
		return Summary{}, KeyCounts{}, err
	}
	defer m.close()
	m.reportLeftOut(m.note)
	if err := m.restoreCaches(ctx, backup.SettingsRequest{KeysFollow: true}); err != nil {
		return Summary{}, KeyCounts{}, err
	}
	if err := m.checkCaches(match.ToDB); err != nil {
		if !match.DryRun {
			return Summary{}, KeyCounts{}, err
		}
		o.Warn(err.Error())
	}
	err = r.run(ctx, m)
	if err == nil {
		err = m.restoreOtherSettings(ctx, match.Replace)
	}
	if err != nil {
		if r.inDoubt {
			err = fmt.Errorf("%w; %w", err, errInDoubt)
		}
		if r.counts.Restored > 0 && !match.DryRun || r.inDoubt {
			err = m.hintRepeat(fmt.Errorf("%w; %d keys are restored", err, r.counts.Restored))
		}
		return Summary{}, KeyCounts{}, err
	}
	if r.uncompared > 0 {
		o.Warn(fmt.Sprintf("some kept keys may differ too (%d): they are too large to compare", r.uncompared))
	}
	if r.inDoubt {
		o.Warn(errInDoubt.Error())
	}
	if r.counts.Matched == 0 && !from.Settings {
		o.Warn(fmt.Sprintf("no key matched %.100q at %s: check the pattern, or choose an earlier backup or point", strings.Join(match.Keys.Match, " or "), exactTime(m.Time)))
	}
	m.warnExpired(r.counts.Expired)
	return m.Summary, r.counts, m.restoreFeeds(ctx)
}

// savedKey is a key with its encoded records.
type savedKey struct {
	name    kv.Key
	items   int
	records []byte // of a large key, only the first ones
}

// keyRestore gathers records into keys, and keys into transactions.
type keyRestore struct {
	Options
	match Match
	calls *errgroup.Group
	// running ends when the restore is given up. The calls under way go on, so that their outcomes are known.
	running context.Context

	key   savedKey // that is being read
	large tempFile // the request for that key, once it has more than a page
	batch struct {
		keys         []savedKey
		items, bytes int
	}

	mu         sync.Mutex // guards the rest, and the callbacks
	counts     KeyCounts
	failures   int   // of batches, in a row
	uncompared int64 // kept keys
	inDoubt    bool  // a transaction has no known outcome
}

func (r *keyRestore) run(ctx context.Context, m *merged) error {
	defer r.large.close()
	r.calls, r.running = errgroup.WithContext(ctx)
	r.calls.SetLimit(transactions)
	err := m.each(r.running, "restoring", 0, func(_ int, rec backup.Record) error { return r.add(ctx, rec) })
	if err == nil {
		err = r.endKey(ctx)
	}
	if err == nil {
		r.endBatch(ctx)
	}
	return cmp.Or(r.calls.Wait(), err)
}

func (r *keyRestore) add(ctx context.Context, rec backup.Record) (err error) {
	if r.match.ToDB != nil {
		rec.DB = *r.match.ToDB
	}
	if rec.Offset == 0 {
		if err := r.endKey(ctx); err != nil {
			return err
		}
		r.key = savedKey{name: rec.Name()}
	}
	r.key.items += rec.Count
	switch {
	case len(r.key.records) < backup.PageBytes:
		r.key.records = rec.Append(r.key.records)
	case r.large.size == 0:
		_, err = r.large.append(rec.Append(keysRequest(r.match.KeysMode, r.key)))
	case r.large.size <= backup.MaxKeysBytes:
		_, err = r.large.append(rec.Append(nil))
	}
	return err
}

func (r *keyRestore) endKey(ctx context.Context) error {
	if r.key.items == 0 {
		return nil
	}
	if r.large.size > 0 {
		defer r.large.close()
		return r.sendLarge(ctx)
	}
	b := &r.batch
	if len(b.keys) == batchKeys || b.items+r.key.items > batchItems || b.bytes+len(r.key.records) > batchBytes {
		r.endBatch(ctx)
	}
	b.keys = append(b.keys, r.key)
	b.items += r.key.items
	b.bytes += len(r.key.records)
	return nil
}

func (r *keyRestore) endBatch(ctx context.Context) {
	keys := r.batch.keys
	r.batch.keys, r.batch.items, r.batch.bytes = nil, 0, 0
	if len(keys) > 0 {
		r.calls.Go(func() error { return r.send(ctx, keys, loadTimeout) })
	}
}

func keysRequest(mode backup.KeysMode, keys ...savedKey) []byte {
	request := mode.Append(nil)
	for _, key := range keys {
		request = append(request, key.records...)
	}
	return request
}
