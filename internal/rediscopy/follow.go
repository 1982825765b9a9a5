package rediscopy

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// The copy has caught up once the source has not changed for quietTime.
	quietTime = 500 * time.Millisecond
	// After the stop, changes end Follow if they last for so long and so many rounds.
	stopTimeout = 3 * time.Second
	stopRounds  = 3

	rescanPause = time.Second
	stopRescans = 3       // after the stop
	maxSkipped  = 100_000 // further ones count even if they are mended
)

var errBehind = errors.New("the source still takes writes, so the copy has not caught up: run the same command again, and stop the writers before you interrupt it")

// FollowOptions adds to Options what Follow needs. All of it is required.
type FollowOptions struct {
	Options
	// Lag is called after each round: the copy has the changes older than lag, except
	// in the keys that changed too fast to be read.
	Lag      func(lag time.Duration, unread int)
	Warn     func(line string)
	Stopping func() // is called when ctx ends, from another goroutine
}

type dbKey struct {
	db   int
	name string
}

// follower is what outlasts a session.
type follower struct {
	FollowOptions
	stop   context.Context
	result Result
	owner  *ownership
	empty  bool // the destination had no keys, and nothing has been copied

	functions libraryCopy
}

// Follow makes the cluster's databases a copy of those of Redis, and keeps them so until
// ctx ends. Then it copies what is left, and returns an error unless it has caught up. It ends
// earlier if the source may have lost data, or if another client writes to the copy.
func Follow(ctx context.Context, o FollowOptions) (Result, error) {
	owner := loadOwnership(&o.Options)
	owner.warn = o.Warn
	f := &follower{FollowOptions: o, stop: ctx, owner: owner, functions: libraryCopy{keep: true}}
	defer context.AfterFunc(ctx, o.Stopping)()
	ctx = context.WithoutCancel(ctx)
	var warned string
	for failures := 0; ; {
		scanned, err := f.runSession(ctx)
		if lost, ok := errors.AsType[sourceLost](err); ok {
			return f.result, fmt.Errorf("%w: --follow has stopped and kept the copy; compare them with `import --check`, and empty shardkv's databases to follow again", lost)
		}
		switch {
		case errors.Is(err, ErrNotEmpty):
			return f.result, fmt.Errorf("%w: --follow would delete or replace them, so empty the databases first", err)
		case errors.Is(err, errOtherWriter):
			return f.result, fmt.Errorf("%w: --follow has stopped, since it would overwrite or delete its keys; see `import --check`", err)
		case err == nil, !owner.running, errors.Is(err, errBehind):
			return f.result, err
		}
		if f.stop.Err() != nil {
			if failures++; failures > stopRescans {
				return f.result, fmt.Errorf("%w; the copy has not caught up: run the same command again", err)
			}
		}
		if scanned || err.Error() != warned {
			warned = err.Error()
			f.Warn(warned + "; changes may have been missed, so all keys are compared again if the source still has its data")
		}
		time.Sleep(rescanPause)
	}
}

// runSession follows the source for as long as no change can have been missed.
func (f *follower) runSession(ctx context.Context) (scanned bool, err error) {
	l, err := connect(ctx, f.Options, false)
	if err != nil {
		return false, err
	}
	defer l.close()
	first := !f.owner.running
	if err := l.checkClocks(); first && err != nil {
		return false, err
	}
	s := &session{follower: f, link: l, databases: map[int]bool{}, streams: map[dbKey]bool{}, skipped: map[uint64]bool{}}
	if s.last, err = l.redis.survey(ctx); err != nil {
		return false, err
	}
	if s.tracker, err = track(ctx, l.src, s.last, f.Filter); err != nil {
		return false, err
	}
	defer s.tracker.close()
	resumed, err := f.owner.claim(ctx, l, s.last.positions(), func(int) (bool, error) { return true, nil })
	if err != nil {
		return false, err
	}
	f.empty = !resumed
	if first { // The setting must be made before the clients move in.
		for _, line := range l.warnNotifications(ctx) {
			f.Warn(line)
		}
	}
	if err := s.scan(ctx); err != nil {
		return false, err
	}
	if err := s.followUntilStop(ctx); err != nil {
		return true, err
	}
	f.result.Skipped = int64(len(s.skipped)) + s.moreSkipped
	l.reviewImport(ctx, s.last, &f.result)
	f.functions.count(&f.result)
	return true, nil
}

func (s *session) followUntilStop(ctx context.Context) error {
	lastChange := time.Now()
	var stopped time.Time
	for busyRounds := 0; ; {
		begun := time.Now()
		if stopped.IsZero() && s.stop.Err() != nil {
			stopped = begun
		}
		if err := s.round(ctx); err != nil {
			return err
		}
		s.Lag(time.Since(begun), s.unread)
		switch {
		case s.changes > 0 && !stopped.IsZero():
			if busyRounds++; busyRounds >= stopRounds && begun.Sub(stopped) > stopTimeout {
				return errBehind
			}
			fallthrough
		case s.changes > 0:
			lastChange = time.Now()
		case !stopped.IsZero() && begun.Sub(lastChange) >= quietTime:
			return nil
		}
		time.Sleep(pollInterval - time.Since(begun))
	}
}
