package archive

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/standby"
)

const (
	// These bound the work of a restore, and the points that one damaged file can cost.
	maxChainAge    = 24 * time.Hour
	maxChainPoints = 10_000
	// A chain also ends once its increments have maxChainGrowth times the bytes of its full point, and minChainBytes.
	maxChainGrowth = 2
	minChainBytes  = 4 << 20
	// If full copies keep failing, increments stop at this length until a full point is saved.
	maxOverdueChainPoints = 10 * maxChainPoints

	firstBackoff  = time.Second
	maxBackoff    = 5 * time.Minute
	repeatWarning = time.Minute // the same failure is reported once in this time
	maxClockSkew  = time.Minute
)

// Schedule says how often Follow saves a point, and how far back the points must reach.
type Schedule struct{ Every, Keep time.Duration }

// followAsPrimary saves and prunes restore points until ctx ends, the cluster's role changes, the
// destination belongs to another follower or cluster, or this host is cut off from the cluster.
func followAsPrimary(ctx context.Context, o Options, schedule Schedule, saved func(Point)) (opened bool, err error) {
	w, err := OpenWriter(ctx, o)
	if err != nil {
		return false, err
	}
	defer w.Close()
	w.every = schedule.Every
	f := follower{Writer: w, Schedule: schedule, warner: warner{say: o.Warn}}
	f.chainStart = w.chain.began
	defer f.awaitPruning()
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		o.watchTerm(ctx)
		cancel()
	})
	backoff := firstBackoff
	for answered := time.Now(); ctx.Err() == nil; {
		start := time.Now()
		p, err := f.save(ctx)
		if !errors.As(err, new(silentError)) {
			answered = time.Now()
		}
		var pause time.Duration
		switch {
		case err == nil && w.parent.manifest.Final:
			saved(p)
			return true, errRoleChanged
		case err == nil:
			p = f.copyIfDue(ctx, p, start)
			saved(p)
			f.notePoint(p, start)
			pause = f.Every - time.Since(start)
			backoff = firstBackoff
		case isConflict(err), errors.Is(err, errRoleChanged), time.Since(answered) > leaseExpiry:
			return true, err
		case ctx.Err() != nil:
			return true, nil
		default:
			f.warn(fmt.Sprintf("no restore point was saved, trying again: %v", err))
			pause = min(backoff, f.Every)
			backoff = min(2*backoff, maxBackoff)
		}
		f.startPruning(ctx)
		f.pause(ctx, pause)
	}
	return true, nil
}

// watchTerm confirms or closes a primary that has a standby, however long a point, a pause or a failure
// to save lasts. It returns once the cluster is deposed.
func (o Options) watchTerm(ctx context.Context) {
	warner := warner{say: o.Warn}
	for wake.Sleep(ctx, leaseRenewal) {
		s, err := o.readSiteToFollow(ctx)
		if err != nil {
			continue
		}
		if s.Shards.Role() == standby.Primary && s.Shards.AnyRegistered() {
			err = s.checkTerm(ctx)
		}
		switch {
		case s.Shards.Role() == standby.Deposed:
			return
		case err == nil && ctx.Err() == nil && s.Shards.Unconfirmed():
			warner.warn(fmt.Sprintf("this cluster stays closed, since %s cannot be read or is not its standby's destination: "+
				"follow that one, or if the standby was not promoted, run `shardkv standby open`", o.Storage.path("")))
		}
	}
}

// pause ends early once the cluster is closed, since its clients wait for the final point.
func (f *follower) pause(ctx context.Context, d time.Duration) {
	end := time.Now().Add(d)
	for wake.Sleep(ctx, min(time.Until(end), rolePoll)) && time.Now().Before(end) {
		if f.demoted != nil {
			return
		}
		asking, cancel := context.WithDeadline(ctx, end)
		s, err := f.o.readSiteToFollow(asking)
		cancel()
		if err == nil && s.Shards.Role() != standby.Primary {
			return
		}
		if err == nil && f.o.Storage.overwrites() { // A bucket charges for each look.
			_ = f.acceptRegistration(ctx, s) // The next point reports a failure.
		}
	}
}

// readRole precedes a cut, and a further attempt to list a final point. It finds out whether the point is final, or must not be saved.
func (f *follower) readRole(ctx context.Context) error {
	s, err := f.o.readSiteToFollow(ctx)
	switch {
	case err != nil:
		return err
	case !s.saves():
		return errRoleChanged
	case f.pending != nil && !s.endsAt(&f.pending.manifest): // The other site would trust the final point.
		return errRoleChanged
	}
	if err := f.acceptRegistration(ctx, s); err != nil {
		return err
	}
	f.demoted = nil
	if s.Shards.Role() == standby.Demoted {
		f.demoted = s
	}
	return nil
}

// follower is the state of Follow.
type follower struct {
	*Writer
	Schedule

	chainStart time.Time    // by this host's clock
	damage     error        // that pruning has found in the present chain
	reason     string       // why the present chain ends, once that is reported
	pruning    chan pruning // the result of the pruning under way, or nil

	copyStart   time.Time     // of the point that is being copied
	copyBackoff time.Duration // 0 unless the last full copy has failed
	nextCopy    time.Time     // none begins before

	warner
}

// save adds the next point. It first collects the results of a full copy and of pruning, which may
// have found the present chain damaged.
func (f *follower) save(ctx context.Context) (Point, error) {
	if f.pending == nil || f.pending.manifest.Final {
		if err := f.readRole(ctx); err != nil {
			return Point{}, err
		}
	}
	select {
	case result := <-f.pruning:
		f.notePruning(result)
	default:
	}
	if full := f.finishCopy(ctx, 0); full.Full {
		f.o.note(fmt.Sprintf("the point of %s is now a full point", exactTime(full.Time)))
	}
	reason := f.whyChainEnds()
	if reason != "" && f.parent != nil && f.copy == nil && reason != f.reason {
		f.noteNewChain(reason)
	}
	f.reason = reason
	// A chain normally ends with a copy in the background, and increments go on meanwhile.
	copiesFail := f.copy == nil && f.copyBackoff > 0 && f.chainPoints() >= maxOverdueChainPoints
	return f.Save(ctx, reason != "" && (f.damage != nil || copiesFail))
}

// copyIfDue begins a full copy of the newest point if the chain should end. It returns the copy
// if that takes less than half an interval, and otherwise p.
func (f *follower) copyIfDue(ctx context.Context, p Point, start time.Time) Point {
	if f.reason == "" || time.Now().Before(f.nextCopy) || !f.StartCopy(ctx) {
		return p
	}
	f.copyStart = start
	if full := f.finishCopy(ctx, f.Every/2-time.Since(start)); full.Full {
		return full
	}
	return p
}

// finishCopy is FinishCopy that reports a failure, and delays the next attempt.
func (f *follower) finishCopy(ctx context.Context, wait time.Duration) Point {
	full, err := f.FinishCopy(ctx, wait)
	switch {
	case err != nil && ctx.Err() == nil:
		f.warn(fmt.Sprintf("the full point was not saved, so the old chain goes on until another attempt succeeds: %v", err))
		f.copyBackoff = min(max(2*f.copyBackoff, firstBackoff), maxBackoff)
		f.nextCopy = time.Now().Add(f.copyBackoff)
	case full.Full && full.number == f.chain.base:
		f.noteChain(f.copyStart)
	}
	return full
}

func (f *follower) chainPoints() int64 { return f.newest.number - f.chain.base + 1 }

// whyChainEnds returns "" while the chain may grow. Only whole chains are pruned, so one spans at most half of Keep.
func (f *follower) whyChainEnds() string {
	age := time.Since(f.chainStart)
	switch {
	case f.damage != nil:
		return "the last full point is damaged"
	case age <= -maxClockSkew: // The chain would not end in time.
		return "the last full point is dated ahead of this host's clock"
	case age >= maxChainAge:
		return "the last full point is a day old"
	case age >= f.Keep/2:
		return "the last full point is older than half of --keep"
	case f.chainPoints() >= maxChainPoints:
		return fmt.Sprintf("the chain has %d points", maxChainPoints)
	case f.chain.increments >= max(maxChainGrowth*f.chain.fullBytes, minChainBytes):
		return "the increments are twice as large as the last full point"
	}
	return ""
}

// pruning is the result of one.
type pruning struct {
	deleted []Point
	err     error
}

func (f *follower) notePruning(result pruning) {
	f.pruning = nil
	if n := len(result.deleted); n > 0 {
		f.o.note(fmt.Sprintf("pruned the points from %s to %s (%d), which are older than --keep",
			exactTime(result.deleted[0].Time), exactTime(result.deleted[n-1].Time), n))
	}
	if result.err != nil && !errors.Is(result.err, context.Canceled) {
		f.warn(fmt.Sprintf("old restore points were not deleted: %v", result.err))
	}
	if isDamage(result.err) {
		f.damage = result.err
	}
}

func (f *follower) noteChain(start time.Time) {
	f.chainStart = start
	f.damage = nil
	f.reason = ""
	f.copyBackoff = 0
}

func (f *follower) notePoint(p Point, start time.Time) {
	if !p.Full {
		return
	}
	f.noteChain(start)
	if ahead := time.Until(p.Time); ahead > maxClockSkew {
		f.o.Warn(fmt.Sprintf("the points' times are %v ahead of this host's clock, and they are kept that much longer: "+
			"check the clock and `shardkv status`", ahead.Round(time.Second)))
	}
	if behind := start.Sub(p.Time); behind > maxClockSkew {
		f.o.Warn(fmt.Sprintf("the points' times are %v behind this host's clock, so --at may choose a later point than you mean: "+
			"check the clocks", behind.Round(time.Second)))
	}
}

// startPruning works in the background, since reading a full point back may take many intervals.
// It goes by the earlier of two clocks, so that one wrong clock deletes nothing.
func (f *follower) startPruning(ctx context.Context) {
	if f.pruning != nil || f.clock.IsZero() {
		return
	}
	now := time.Now()
	if f.clock.Before(now) {
		now = f.clock
	}
	result := make(chan pruning, 1)
	f.pruning = result
	go func() {
		deleted, err := f.dest.prune(ctx, now.Add(-f.Keep))
		result <- pruning{deleted, err}
	}()
}

func (f *follower) awaitPruning() {
	if f.pruning != nil {
		f.notePruning(<-f.pruning)
	}
}

// warner leaves out a warning that it has just given.
type warner struct {
	say  func(string)
	last string
	at   time.Time
}

func (w *warner) warn(line string) {
	if line != w.last || time.Since(w.at) >= repeatWarning {
		w.last = line
		w.at = time.Now()
		w.say(line)
	}
}
