package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"shardkv/internal/backup"
)

// send restores some keys. Even small ones may be too large together, since the transaction reads the
// values that it replaces. After another failure each half is tried too, since one key may be the cause.
func (r *keyRestore) send(ctx context.Context, keys []savedKey, patience time.Duration) error {
	answer, err := r.transact(ctx, patience, keysRequest(r.match.KeysMode, keys...))
	stop := r.noteBatch(err)
	switch {
	case isInDoubt(err): // its keys must be named, even if the restore ends
		return cmp.Or(r.fail(err, keys...), stop)
	case stop != nil:
		return stop
	case err != nil && len(keys) == 1:
		return r.fail(err, keys...)
	case err == nil && (len(keys) == 1 || answer.TooLarge == ""):
		return r.count(answer, keys...)
	}
	if err != nil {
		patience = loadTimeout / 8 // an election has had its time
	}
	if err := r.send(ctx, keys[:len(keys)/2], patience); err != nil {
		return err
	}
	return r.send(ctx, keys[len(keys)/2:], patience)
}

// noteBatch returns an error if the failure of a batch ends the restore.
func (r *keyRestore) noteBatch(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err == nil:
		r.failures = 0
	case r.failures >= maxFailures, !isTransient(err) && !isInDoubt(err):
		return err
	default:
		r.failures++
	}
	return nil
}

// sendLarge restores the key in the temporary file. It first asks whether the key would be
// kept, since its size is no failure then.
func (r *keyRestore) sendLarge(ctx context.Context) error {
	var trial backup.KeysAnswer
	if !r.match.Replace {
		if err := r.retry(ctx, loadTimeout, backup.PathKeys, keysRequest(backup.KeysMode{DryRun: true}, r.key), &trial); err != nil {
			return r.fail(err, r.key)
		}
	}
	var err error
	answer := backup.KeysAnswer{TooLarge: fmt.Sprintf("more than %d MiB", backup.MaxKeysBytes>>20)}
	if r.large.size <= backup.MaxKeysBytes {
		answer, err = r.transact(ctx, largeTimeout, io.NewSectionReader(r.large.file, 0, r.large.size))
	}
	if (err != nil || answer.TooLarge != "") && slices.Contains(trial.Outcomes, backup.KeyKept) {
		return r.count(backup.KeysAnswer{Outcomes: trial.Outcomes}, r.key)
	}
	if err != nil {
		return r.fail(err, r.key)
	}
	return r.count(answer, r.key)
}

// doubtError is the error of a transaction that may have taken effect.
type doubtError struct{ error }

func isInDoubt(err error) bool { return errors.As(err, new(doubtError)) }

// transact repeats a request only while it is known to have had no effect. Otherwise a second
// copy could undo what clients have done to the keys since the first.
func (r *keyRestore) transact(ctx context.Context, patience time.Duration, request any) (answer backup.KeysAnswer, err error) {
	err = repeat(r.running, patience, func() error {
		if err := r.running.Err(); err != nil {
			return err
		}
		err := r.Post(ctx, backup.PathKeys, request, &answer)
		if transient, _ := errors.AsType[Transient](err); transient.InDoubt && !r.match.DryRun {
			return doubtError{transient.Err}
		}
		return err
	})
	return answer, err
}

// fail names and counts the keys of a transaction that has failed. It returns an error only if the restore has ended.
func (r *keyRestore) fail(err error, keys ...savedKey) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	verdict := "is left alone"
	if isInDoubt(err) {
		verdict = "may or may not be restored"
		r.inDoubt = true
	} else if r.running.Err() != nil {
		return err
	}
	for _, key := range keys {
		r.counts.Matched++
		r.counts.Failed++
		r.Warn(fmt.Sprintf("the key %s %s: %v", key.name.Quoted(), verdict, err))
	}
	return nil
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
		_, same := slices.BinarySearch(answer.Same, i)
		_, differs := slices.BinarySearch(answer.Differ, i)
		r.countKey(keys[i], outcome, same, differs)
	}
	return nil
}

func (r *keyRestore) countKey(key savedKey, outcome backup.Outcome, same, differs bool) {
	r.counts.Matched++
	switch outcome {
	case backup.KeyReplaced:
		r.counts.Replaced++
		fallthrough
	case backup.KeyCreated:
		r.counts.Restored++
		if same {
			r.counts.Unchanged++
		} else if r.match.Restored != nil {
			r.match.Restored(key.name, outcome)
		}
	case backup.KeyKept:
		r.counts.Kept++
		if differs {
			r.counts.Differ++
			r.Warn(fmt.Sprintf("the key %s is kept, and differs from the saved one", key.name.Quoted()))
		} else if !same {
			r.uncompared++
		}
	case backup.KeyExpired:
		r.counts.Expired++
	default:
		r.counts.Failed++
		r.Warn(fmt.Sprintf("the key %s is left alone: %s", key.name.Quoted(), outcome))
	}
}
