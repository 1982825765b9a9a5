package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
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

	transactions = 4                // at once
	largeTimeout = 90 * time.Second // for which a large key is sent again, since a try may be long
)

var errInDoubt = errors.New("check the keys named above, since another run may restore them twice")

// Match chooses the keys that RestoreKeys restores, and how.
type Match struct {
	backup.KeysMode
	Patterns []string // as for KEYS; a key must match one of them
	DB       *uint8   // nil: all databases

	// Restored, if set, is told of each key that is created or replaced, by one goroutine at a time.
	Restored func(kv.Key, backup.Outcome)
}

func (m Match) filter() func(db uint8, key []byte) bool {
	all := slices.Contains(m.Patterns, "*") // as in KEYS, * has the empty key too
	var patterns [][]byte
	for _, pattern := range m.Patterns {
		patterns = append(patterns, []byte(pattern))
	}
	return func(db uint8, key []byte) bool {
		isMarker := db == backup.MarkerDB && bytes.HasPrefix(key, []byte(backup.MarkerPrefix))
		if isMarker || db == kv.FunctionDB || m.DB != nil && db != *m.DB {
			return false
		}
		return all || slices.ContainsFunc(patterns, func(pattern []byte) bool { return glob.Match(pattern, key, false) })
	}
}

// KeyCounts says what became of the keys that matched.
type KeyCounts struct {
	Matched  int64 `json:"matched"`
	Restored int64 `json:"restored"`
	Replaced int64 `json:"replaced"` // of those restored
	Kept     int64 `json:"kept"`
	Expired  int64 `json:"expired"`
	Failed   int64 `json:"failed"`
}

// RestoreKeys verifies a backup or a point, and restores some of its keys into a cluster that
// may be serving. It names each key that the cluster refuses to Warn, counts it as Failed and goes on.
// It stops at a transaction whose outcome is unknown, and names its keys too.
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
	err = r.run(ctx, m)
	if err != nil {
		if r.counts.Restored > 0 && !match.DryRun || errors.Is(err, errInDoubt) {
			err = m.hintRepeat(fmt.Errorf("%w; %d keys are restored", err, r.counts.Restored))
		}
		return Summary{}, KeyCounts{}, err
	}
	if r.counts.Matched == 0 {
		o.Warn(fmt.Sprintf("no key matched %.100q at %s: check the pattern, or choose an earlier backup or point", strings.Join(match.Patterns, " or "), exactTime(m.Time)))
	}
	m.warnExpired(r.counts.Expired)
	return m.Summary, r.counts, nil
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
	// running ends at the first failure. The calls under way go on, so that their outcomes are known.
	running context.Context

	key   savedKey // that is being read
	large tempFile // the request for that key, once it has more than a page
	batch struct {
		keys         []savedKey
		items, bytes int
	}

	mu     sync.Mutex // guards counts and the callbacks
	counts KeyCounts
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
		r.calls.Go(func() error { return r.send(ctx, keys) })
	}
}

func keysRequest(mode backup.KeysMode, keys ...savedKey) []byte {
	request := mode.Append(nil)
	for _, key := range keys {
		request = append(request, key.records...)
	}
	return request
}

// send restores some keys. Even small ones may be too large together, since the
// transaction reads the values that it replaces.
func (r *keyRestore) send(ctx context.Context, keys []savedKey) error {
	answer, err := r.transact(ctx, loadTimeout, keysRequest(r.match.KeysMode, keys...), keys...)
	if err != nil {
		return err
	}
	if answer.TooLarge == "" || len(keys) == 1 {
		return r.count(answer, keys...)
	}
	if err := r.send(ctx, keys[:len(keys)/2]); err != nil {
		return err
	}
	return r.send(ctx, keys[len(keys)/2:])
}

// sendLarge restores the key in the temporary file. It first asks whether the key would be
// kept, since its size does not matter then.
func (r *keyRestore) sendLarge(ctx context.Context) error {
	if !r.match.Replace {
		var trial backup.KeysAnswer
		if err := r.retry(ctx, loadTimeout, backup.PathKeys, keysRequest(backup.KeysMode{DryRun: true}, r.key), &trial); err != nil {
			return err
		}
		if slices.Contains(trial.Outcomes, backup.KeyKept) {
			return r.count(trial, r.key)
		}
	}
	if r.large.size > backup.MaxKeysBytes {
		return r.count(backup.KeysAnswer{TooLarge: fmt.Sprintf("more than %d MiB", backup.MaxKeysBytes>>20)}, r.key)
	}
	answer, err := r.transact(ctx, largeTimeout, io.NewSectionReader(r.large.file, 0, r.large.size), r.key)
	if err != nil {
		return fmt.Errorf("the key %s: %w", r.key.name.Quoted(), err)
	}
	return r.count(answer, r.key)
}

// transact repeats a request only while it is known to have had no effect. Otherwise a second
// copy could undo what clients have done to the keys since the first.
func (r *keyRestore) transact(ctx context.Context, patience time.Duration, request any, keys ...savedKey) (answer backup.KeysAnswer, err error) {
	err = repeat(r.running, patience, func() error {
		if err := r.running.Err(); err != nil {
			return err
		}
		err := r.Post(ctx, backup.PathKeys, request, &answer)
		transient, _ := errors.AsType[Transient](err)
		if !transient.InDoubt || r.match.DryRun {
			return err
		}
		r.warnInDoubt(keys)
		return fmt.Errorf("a transaction has no known outcome (%w); %w", transient.Err, errInDoubt)
	})
	return answer, err
}

func (r *keyRestore) warnInDoubt(keys []savedKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, key := range keys {
		r.Warn(fmt.Sprintf("the key %s may or may not be restored", key.name.Quoted()))
	}
}

func (r *keyRestore) count(answer backup.KeysAnswer, keys ...savedKey) error {
	if answer.TooLarge != "" {
		why := fmt.Sprintf("it is too large for one transaction (%s)", strings.TrimPrefix(answer.TooLarge, "ERR "))
		answer.Outcomes = []backup.Outcome{backup.Outcome(why)}
	}
	if len(answer.Outcomes) != len(keys) {
		return fmt.Errorf("the node answered for %d of %d keys", len(answer.Outcomes), len(keys))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, outcome := range answer.Outcomes {
		r.counts.Matched++
		switch outcome {
		case backup.KeyReplaced:
			r.counts.Replaced++
			fallthrough
		case backup.KeyCreated:
			r.counts.Restored++
			if r.match.Restored != nil {
				r.match.Restored(keys[i].name, outcome)
			}
		case backup.KeyKept:
			r.counts.Kept++
		case backup.KeyExpired:
			r.counts.Expired++
		default:
			r.counts.Failed++
			r.Warn(fmt.Sprintf("the key %s is left alone: %s", keys[i].name.Quoted(), outcome))
		}
	}
	return nil
}
