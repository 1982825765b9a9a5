package archive

import (
	"context"
	"fmt"
	"time"

	"shardkv/internal/base/wake"
)

const (
	// These bound the work of a restore, and the points that one damaged file can cost.
	maxChainAge    = 24 * time.Hour
	maxChainPoints = 10_000

	firstBackoff  = time.Second
	maxBackoff    = 5 * time.Minute
	repeatWarning = time.Minute // the same failure is reported once in this time
	maxClockSkew  = time.Minute
)

// Schedule says how often Follow saves a point, and how far back the points must reach.
type Schedule struct{ Every, Keep time.Duration }

// Follow saves and prunes restore points until ctx ends, and calls saved with each. Once it has
// opened the destination, it fails only if that belongs to another follower or cluster.
func Follow(ctx context.Context, o Options, schedule Schedule, saved func(Point)) error {
	w, err := OpenWriter(ctx, o)
	if err != nil {
		return err
	}
	defer w.Close()
	f := follower{Writer: w, Schedule: schedule}
	defer f.awaitPruning()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	backoff := firstBackoff
	for ctx.Err() == nil {
		start := time.Now()
		p, err := w.Save(ctx, f.needsChain())
		pause := f.Every - time.Since(start)
		switch {
		case err == nil:
			saved(p)
			f.notePoint(p, start)
			backoff = firstBackoff
		case isConflict(err):
			return err
		case ctx.Err() != nil:
			return nil
		default:
			f.warn(fmt.Sprintf("no restore point was saved, trying again: %v", err))
			pause = min(backoff, f.Every)
			backoff = min(2*backoff, maxBackoff)
		}
		f.startPruning(ctx)
		wake.Sleep(ctx, pause)
	}
	return nil
}

// follower is the state of Follow.
type follower struct {
	*Writer
	Schedule

	chainStart time.Time  // by this host's clock; zero if the next point must be full
	pruning    chan error // the result of the pruning under way, or nil

	warning       string // the last one
	warnedAt      time.Time
	warnedVersion bool
}

// needsChain also collects the result of pruning, which may have found the present chain damaged.
// Only whole chains are pruned, so one spans at most half of Keep.
func (f *follower) needsChain() bool {
	select {
	case err := <-f.pruning:
		f.pruning = nil
		if err != nil {
			f.warn(fmt.Sprintf("old restore points were not deleted: %v", err))
		}
		if isDamage(err) {
			f.chainStart = time.Time{}
		}
	default:
	}
	return time.Since(f.chainStart) >= min(f.Keep/2, maxChainAge) || f.newest.number-f.newest.base+1 >= maxChainPoints
}

func (f *follower) notePoint(p Point, start time.Time) {
	if !p.Full {
		return
	}
	f.chainStart = start
	if !f.Cut().Lasting() && !f.warnedVersion {
		f.warnedVersion = true
		f.o.Warn("below cluster version 4 every point is a full backup: upgrade every node, then run `shardkv upgrade finalize`")
	}
	if ahead := time.Until(p.Time); ahead > maxClockSkew {
		f.o.Warn(fmt.Sprintf("the points' times are %v ahead of this host's clock, and they are kept that much longer: "+
			"check the clock and `shardkv status`", ahead.Round(time.Second)))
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
	result := make(chan error, 1)
	f.pruning = result
	go func() { result <- f.dest.prune(ctx, now.Add(-f.Keep)) }()
}

func (f *follower) awaitPruning() {
	if f.pruning != nil {
		<-f.pruning
	}
}

func (f *follower) warn(line string) {
	if line != f.warning || time.Since(f.warnedAt) >= repeatWarning {
		f.warning = line
		f.warnedAt = time.Now()
		f.o.Warn(line)
	}
}
