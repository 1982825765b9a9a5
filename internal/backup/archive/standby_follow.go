package archive

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
	"shardkv/internal/standby"
)

const (
	rolePoll       = time.Second
	maxApplyPause  = 8 * time.Second // after failures
	heartbeatEvery = 5 * time.Second
	heartbeatLife  = 20 // seconds
	// takeoverTime is how long a forced promotion may need from taking the lock to naming the new owner.
	takeoverTime = leaseExpiry + 10*time.Second
	// After so long without a new point, and three intervals, a standby says that none comes.
	minSilence = time.Minute
)

var (
	errPromoting = errors.New("a promotion is under way: if it was interrupted, run `shardkv standby promote` again, or give it up with `shardkv standby demote`")
	// errRoleChanged ends the saving of points.
	errRoleChanged = errors.New("the cluster's role has changed")
)

// Follow runs until ctx ends. At a primary it saves and prunes restore points, and calls saved with each.
// At a standby it applies them. It fails only if it cannot open the destination at its start, or
// if that belongs to another follower or cluster.
func Follow(ctx context.Context, o Options, schedule Schedule, saved func(Point)) error {
	f := siteFollower{o: o, schedule: schedule, saved: saved, warner: warner{say: o.Warn}}
	for ctx.Err() == nil {
		s, err := o.readSiteOrClose(ctx)
		if err == nil && s.saves() {
			err = s.review(ctx)
		}
		if err != nil {
			f.retryLater(ctx, err)
		} else if err := f.follow(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// siteFollower is the state of Follow between the cluster's roles.
type siteFollower struct {
	o        Options
	schedule Schedule
	saved    func(Point)
	warner

	started    bool      // it has opened the destination, or followed as a standby
	promotedAt time.Time // a promotion holds the destination until just after that
	conflict   error     // that has ended the saving
	giveUpAt   time.Time // until then the conflict may turn out to be a forced promotion
}

func (f *siteFollower) retryLater(ctx context.Context, err error) {
	if ctx.Err() == nil {
		f.warn(fmt.Sprintf("no restore point was saved or applied, trying again: %v", err))
	}
	wake.Sleep(ctx, rolePoll)
}

// follow works in the cluster's present role until that ends.
func (f *siteFollower) follow(ctx context.Context, s *site) error {
	switch {
	case !s.saves():
		s.followAsStandby(ctx, f.schedule.Every)
		f.started = true
		f.promotedAt = time.Now()
		f.conflict = nil
		return nil
	case f.conflict != nil && !time.Now().Before(f.giveUpAt):
		return f.conflict
	case f.conflict != nil:
		wake.Sleep(ctx, rolePoll)
		return nil
	}
	claimed, err := followAsPrimary(ctx, f.o, f.schedule, f.saved)
	f.started = f.started || claimed
	switch {
	case err == nil || errors.Is(err, errRoleChanged):
	case isConflict(err) && !claimed && time.Since(f.promotedAt) < 2*leaseExpiry:
		wake.Sleep(ctx, rolePoll)
	case isConflict(err):
		f.conflict = err
		if claimed && errors.Is(err, inUseError(f.o.Storage)) {
			f.giveUpAt = time.Now().Add(takeoverTime)
		}
		if !claimed {
			f.conflict = fmt.Errorf("%w; if this cluster is to be a standby, run `shardkv standby demote` first", err)
		}
	case !f.started:
		return err
	default:
		f.retryLater(ctx, err)
	}
	return nil
}

// saves says whether the cluster has writes that the next point should hold.
func (s *site) saves() bool {
	role := s.Shards.Role()
	return role == standby.Primary || role == standby.Demoted
}

// review finds out whether a cluster that has saved points should go on with that.
func (s *site) review(ctx context.Context) error {
	if err := s.settle(ctx); err != nil || !s.saves() {
		return err
	}
	return s.closeIfDeposed(ctx)
}

// followAsStandby applies points until the cluster opens, and tells it why it cannot.
func (s *site) followAsStandby(ctx context.Context, every time.Duration) {
	var problem atomic.Value
	var changed wake.Signal
	var beating sync.WaitGroup
	defer beating.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	problem.Store("")
	beating.Go(func() {
		for ctx.Err() == nil {
			next := changed.Next()
			// If this fails for long, the cluster says that follow is not running.
			_ = s.Post(ctx, backup.PathRelease, backup.Cut{NextWithin: heartbeatLife, Problem: problem.Load().(string)}, new(struct{}))
			select {
			case <-next:
			case <-time.After(heartbeatEvery):
			case <-ctx.Done():
			}
		}
	})
	s.note("this cluster is closed to clients, so points are applied and not saved")
	watch := standbyWatch{o: s.Options, silence: max(minSilence, 3*every), advanced: time.Now()}
	warner := warner{say: s.Warn}
	for pause := rolePoll; ctx.Err() == nil; {
		start := time.Now()
		current, err := watch.step(ctx)
		if errors.Is(err, errRoleChanged) || ctx.Err() != nil {
			return
		}
		text := ""
		if err != nil {
			text = err.Error()
			warner.warn(text)
		}
		if problem.Swap(text) != text {
			changed.Wake()
		}
		if isDamage(err) { // Each attempt reads the files again.
			pause = min(2*pause, maxApplyPause)
		} else {
			pause = rolePoll
		}
		if current || err != nil {
			wake.Sleep(ctx, max(pause-time.Since(start), retryPause))
		}
	}
}

// standbyWatch is the state of followAsStandby.
type standbyWatch struct {
	o        Options
	silence  time.Duration
	newest   int64     // the number of the destination's newest point
	advanced time.Time // when that was first seen
}

func (w *standbyWatch) step(ctx context.Context) (current bool, err error) {
	s, err := w.o.readSiteOrClose(ctx)
	if err == nil {
		err = s.closeRest(ctx)
	}
	if err != nil {
		return false, err
	}
	switch role := s.Shards.Role(); {
	case s.saves():
		return false, errRoleChanged
	case role == standby.Promoting:
		return false, errPromoting
	case role == standby.Deposed:
		return false, errDeposed
	}
	h, err := readHead(ctx, s.Storage)
	if err == nil && h.newest.Number < s.Shards.Newest().Number {
		h, err = listHead(ctx, s.Storage)
	}
	if err != nil {
		return false, err
	}
	if err := s.checkDiscard(h); err != nil {
		return false, err
	}
	if h.newest.Number != w.newest {
		w.newest = h.newest.Number
		w.advanced = time.Now()
	}
	unregistered := s.register(ctx, h) // Points are applied all the same.
	current, err = s.catchUp(ctx, h)
	switch {
	case current && unregistered != nil:
		return true, fmt.Errorf("the standby cannot register with the primary: %w", unregistered)
	case !current || time.Since(w.advanced) < w.silence:
		return current, err
	case h.Final:
		return true, errors.New("the primary was demoted, and no cluster is open: run `shardkv standby promote` at one site")
	}
	return true, fmt.Errorf("no point has come since that of %s: check the primary and its `backup follow`, whose --every should be the same as here", exactTime(h.newest.Time))
}
