package leader

import (
	"context"
	"math"
	"time"

	"shardkv/group/machine"
	"shardkv/group/publish"
	"shardkv/internal/base/wake"
)

const (
	// TickPause is how late the log clock may pass a key's expiry.
	TickPause = 20 * time.Millisecond
	// A Tick holds up the entries behind it on every replica, so the next one waits
	// tickYield times as long as it took, and maxYield at most. The factor leaves room
	// for other groups on the same hosts, whose keys tend to expire at the same time.
	tickYield = 15
	maxYield  = time.Second
	// standing is how soon a leader that cannot stamp yet looks again.
	standing = 100 * time.Millisecond
)

// Pacer is a leader's loop that proposes Ticks.
type Pacer struct {
	Published *publish.Publisher
	Stamp     func() int64                                  // of an entry proposed now; 0 while the clock stands
	Short     func() bool                                   // a voter's disk is short of space
	Tick      func(context.Context) (machine.Result, error) // commits a Tick
	Advance   func(context.Context) error                   // commits an entry that only moves the log clock
}

// Run proposes Ticks at a rate that leaves most of the time to clients.
//
// Beside those paced Ticks it proposes as many as newly written keys will need,
// so a backlog shrinks under any load. Between Ticks it keeps the log clock moving,
// which alone decides whether a key is visible. After a failed proposal the entry
// may still commit, or the term is over.
func (x Pacer) Run(ctx context.Context) {
	var next time.Time // of the next paced Tick
	var covered int64  // how much of State.Hinted Ticks have made up for
	backlog := false
	for ctx.Err() == nil {
		changed := x.Published.Due.Next()
		if wait := x.UntilDue(); wait > 0 {
			backlog = false
			wake.Await(ctx, changed, wait)
			continue
		}
		p, start := x.Published.Load(), time.Now()
		if !backlog {
			covered, backlog = p.Hinted, true
		}
		owed := p.Hinted-covered >= machine.MaxHintsPerTick
		if start.Before(next) && !owed && !x.Short() { // on a short disk writers wait for the space
			if x.Stamp()-p.View.Clock() >= TickPause.Milliseconds()/2 {
				_ = x.Advance(ctx)
			}
			wake.Sleep(ctx, TickPause)
			continue
		}
		res, err := x.Tick(ctx)
		if start.Before(next) {
			covered = min(p.Hinted, covered+machine.MaxHintsPerTick)
		} else {
			next = time.Now().Add(min(tickYield*time.Since(start), maxYield))
		}
		if backlog = err == nil && res.More; !backlog {
			wake.Sleep(ctx, TickPause)
		}
	}
}

// UntilDue returns how long it is until the clock that this leader would stamp
// reaches the next expiry; 0 or less: now.
func (x Pacer) UntilDue() time.Duration {
	expiry, stamp := x.Published.Load().Expiry, x.Stamp()
	switch {
	case expiry == 0:
		return lookAhead(math.MaxInt64)
	case stamp == 0:
		return standing
	default:
		return lookAhead(expiry - stamp)
	}
}

// lookAhead returns how long to wait for something that is due in so many ms: an hour
// at most, since what is due in centuries fits no Duration.
func lookAhead(ms int64) time.Duration {
	return time.Duration(min(ms, time.Hour.Milliseconds())) * time.Millisecond
}
