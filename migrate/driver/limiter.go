package driver

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/migrate/pace"
)

// limiter keeps all pulls of a group together to a rate. A piece is paid for
// when it is asked for, so that those who pull side by side take turns; what
// it turned out to be is settled when it is there.
type limiter struct {
	turn chan struct{} // holds the token of the pull that is next; the others queue to send theirs

	mu      sync.Mutex
	rate    int64         // bytes per second; 0 = no limit
	paused  bool          // no pull may begin
	free    time.Time     // when the next piece may be asked for
	changed chan struct{} // closed when waiting may have become shorter
}

// newLimiter keeps to bytes per second; 0 is no limit.
func newLimiter(rate int64) *limiter {
	return &limiter{turn: make(chan struct{}, 1), rate: rate, changed: make(chan struct{})}
}

// set changes the rate, bytes per second or 0 for none, for those who wait too. paused: it
// is for pulls that have begun, and no other does until the next set.
func (l *limiter) set(rate int64, paused bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rate, l.paused = rate, paused
	// What the old rate cost does not hold up the new one.
	if most := time.Now().Add(l.cost(pace.Chunk(rate))); l.free.After(most) {
		l.free = most
	}
	l.wake()
}

func (l *limiter) wake() {
	close(l.changed)
	l.changed = make(chan struct{})
}

func (l *limiter) cost(bytes int) time.Duration {
	if l.rate <= 0 {
		return 0
	}
	return time.Duration(float64(bytes) / float64(l.rate) * float64(time.Second))
}

// wait returns when a piece may be asked for, and how many bytes it should have.
// begun: the pull has begun, so a pause does not stop it.
func (l *limiter) wait(ctx context.Context, begun bool) (bytes int, err error) {
	for ctx.Err() == nil {
		bytes, changed := l.inTurn(ctx, begun)
		if bytes > 0 {
			return bytes, nil
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
	return 0, ctx.Err()
}

// inTurn pays for a piece, after those who came before. It returns no bytes once ctx has
// ended, or if the pull may not begin until something has changed: others go on meanwhile.
func (l *limiter) inTurn(ctx context.Context, begun bool) (bytes int, changed <-chan struct{}) {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		bytes, left, changed := l.take(begun)
		if left == 0 {
			return bytes, changed
		}
		wake.Await(ctx, changed, left)
	}
	return 0, nil
}

// take pays for a piece, or returns how long to wait; neither if the pull may not begin.
func (l *limiter) take(begun bool) (bytes int, left time.Duration, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.paused && !begun {
		return 0, 0, l.changed
	}
	if left := l.free.Sub(now); left > 0 {
		return 0, left, l.changed
	}
	bytes = pace.Chunk(l.rate)
	l.free = now.Add(l.cost(bytes)) // time that nobody used is not saved up
	return bytes, 0, nil
}

// chunkBytes returns how many bytes a piece should have at the present rate.
func (l *limiter) chunkBytes() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return pace.Chunk(l.rate)
}

// settle corrects what was paid for a piece.
func (l *limiter) settle(asked, came int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.free = l.free.Add(l.cost(came - asked))
	if came < asked {
		l.wake()
	}
}
