package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
	"shardkv/internal/standby"
	"shardkv/internal/version"
)

const (
	rolePoll       = time.Second
	maxApplyPause  = 8 * time.Second // after failures
	heartbeatEvery = 5 * time.Second
	heartbeatLife  = 20 // seconds
	maxFailedSteps = 3  // steps in a row, after which a follower leaves the applying to another
	// After so long without a new point, and three intervals, a standby says that none comes.
	minSilence = time.Minute
)

var (
	errPromoting = errors.New(standby.TextPromoting)
	// errRoleChanged ends the saving of points.
	errRoleChanged = errors.New("the cluster's role has changed")
)

// Follow runs until ctx ends. At a primary it saves and prunes restore points, and calls saved with each.
// At a standby it applies them. While another follower does that, it waits to take over. It fails
// only if it cannot open the destination at its start, or if that belongs to another cluster.
func Follow(ctx context.Context, o Options, schedule Schedule, saved func(Point)) error {
	ctx = context.WithValue(ctx, hangingKey{}, new(atomic.Int32))
	f := siteFollower{o: o, id: rand.Text(), schedule: schedule, saved: saved, warner: warner{say: o.Warn}}
	for ctx.Err() == nil {
		s, err := o.readSiteToFollow(ctx)
		if err == nil && s.saves() {
			err = s.review(ctx)
		}
		if isConflict(err) {
			return err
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
	id       string // tells it from others at a standby
	schedule Schedule
	saved    func(Point)
	warner

	started  bool  // it has reached the destination, or followed as a standby
	waiting  bool  // another follower has the destination
	conflict error // ends Follow, unless the next look at the destination shows a promotion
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
		s.followAsStandby(ctx, f.id, f.schedule.Every)
		f.started = true
		f.conflict = nil
		return nil
	case f.conflict != nil:
		return f.conflict
	}
	opened, err := followAsPrimary(ctx, f.o, f.schedule, f.saved)
	f.started = f.started || opened
	f.waiting = f.waiting && !opened
	switch {
	case err == nil || errors.Is(err, errRoleChanged):
	case errors.Is(err, inUseError(f.o.Storage)):
		if !f.waiting {
			f.o.note(fmt.Sprintf("%v, so this one waits to take over", err))
		}
		f.started = true
		f.waiting = true
		wake.Sleep(ctx, rolePoll)
	case isConflict(err):
		f.conflict = err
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
	return s.checkTerm(ctx)
}

// followAsStandby applies points until the cluster opens, and tells it why it cannot.
func (s *site) followAsStandby(ctx context.Context, id string, every time.Duration) {
	var report standbyReport
	var beating sync.WaitGroup
	defer beating.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watch := standbyWatch{o: s.Options, id: id, silence: max(minSilence, 3*every), advanced: time.Now()}
	watch.named.Store(s.Version >= version.Terms)
	watch.o.Progress = func(at Progress) {
		s.Progress(at)
		report.advance(at)
	}
	beating.Go(func() {
		for ctx.Err() == nil {
			next := report.changed.Next()
			watch.beat(ctx, report.news())
			select {
			case <-next:
			case <-time.After(heartbeatEvery):
			case <-ctx.Done():
			}
		}
	})
	s.note("this cluster is closed to clients, so points are applied and not saved")
	warner := warner{say: s.Warn}
	for pause := rolePoll; ctx.Err() == nil; {
		start := time.Now()
		current, err := watch.step(ctx)
		if errors.Is(err, errRoleChanged) || ctx.Err() != nil {
			return
		}
		if err != nil {
			warner.warn(err.Error())
		}
		if err != nil || !watch.waiting { // One that has given way keeps its problem, in case the others fail too.
			report.endStep(err)
			watch.countStep(current || err == nil)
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
	o         Options
	silence   time.Duration
	newest    int64     // the number of the destination's newest point
	advanced  time.Time // when that was first seen
	users     userFollower
	registrar registrar

	id       string       // of the follower
	named    atomic.Bool  // the cluster is at a version that tells followers apart
	waiting  bool         // another follower applies the points
	failures atomic.Int64 // of its last steps, in a row
}

func (w *standbyWatch) countStep(ok bool) {
	if ok {
		w.failures.Store(0)
	} else {
		w.failures.Add(1)
	}
}

// beat tells the cluster that this follower runs. If that fails for long, the cluster says that none does.
// It also asks to be the one that applies points, unless it keeps failing, hangs or cannot reach the destination.
func (w *standbyWatch) beat(ctx context.Context, news backup.Cut) {
	looking, cancel := context.WithTimeout(ctx, tidyTimeout)
	defer cancel()
	failing := w.failures.Load() >= maxFailedSteps && news.Problem != "" || hangs(ctx)
	if name, _ := w.o.Storage.first(looking, ""); name != "" && w.named.Load() && !failing {
		news.Follower = w.id
	}
	_ = w.o.Post(ctx, backup.PathRelease, news, new(struct{}))
}

// yields says whether another follower applies the points. Two would do no harm, but end each other's runs.
func (w *standbyWatch) yields(s *site) bool {
	w.named.Store(s.Version >= version.Terms)
	other := s.Follower != "" && s.Follower != w.id
	if other && !w.waiting {
		s.note("another `backup follow` applies the points, so this one waits to take over")
	}
	w.waiting = other
	return other
}

func (w *standbyWatch) step(ctx context.Context) (current bool, err error) {
	s, err := w.o.readSiteToFollow(ctx)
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
	case w.yields(s):
		return true, nil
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
	unregistered := w.registrar.register(ctx, s, h) // Points are applied all the same.
	oldUsers := w.users.follow(ctx, s, h)
	current, err = s.catchUp(ctx, h)
	switch {
	case current && oldUsers != nil:
		return true, oldUsers
	case current && unregistered != nil:
		return true, fmt.Errorf("the standby cannot register with the primary: %w", unregistered)
	case !current || time.Since(w.advanced) < w.silence:
		return current, err
	case h.Final:
		return true, errors.New("the primary was demoted, and no cluster is open: run `shardkv standby promote` at one site")
	}
	return true, fmt.Errorf("no point has come since that of %s: check the primary and its `backup follow`, whose --every should be the same as here", exactTime(h.newest.Time))
}
