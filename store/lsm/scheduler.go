package lsm

import (
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/store/fault"
	"shardkv/store/sstable"
)

const (
	// retryDelay is how long a compaction waits after it could not start.
	retryDelay = time.Second
	// cleanupDelay is how often pending stale tables and recycled files are checked.
	cleanupDelay = 5 * time.Second
)

// slots bounds the compactions of the process, since each keeps a CPU busy.
var slots = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/4))

// errYield says that the compactions of other trees go first.
var errYield = errors.New("compaction postponed")

// scheduler runs the compactions of a tree, one at a time. It does not poll, so
// an idle tree costs nothing.
type scheduler struct {
	tree     *Tree
	timer    *time.Timer
	diskFull atomic.Bool // the last due compaction did not fit
	running  atomic.Bool // a compaction is running and has reserved its space

	mu      sync.Mutex // held during a compaction
	trigger int        // tables in level 0 that make its next compaction due

	shrinkAt time.Time // no shrink begins before; only Shrink uses it
}

// Wake starts the compactions that are due, in the background.
func (t *Tree) Wake() { t.scheduler.timer.Reset(0) }

func (s *scheduler) start(t *Tree) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tree, s.trigger = t, drawTrigger(len(t.tables(0))) // a lower one would slow the start
	s.timer = time.AfterFunc(0, func() {
		for s.step() {
		}
	})
}

// drawTrigger returns a random level 0 trigger, greater than above if possible.
// Replicas flush in step, and with a fixed trigger would all compact at once.
func drawTrigger(above int) int {
	const most = l0Trigger + l0Jitter
	least := min(max(l0Trigger-l0Jitter, above+1), most)
	return least + rand.IntN(most-least+1)
}

// stop waits for a running compaction. The latch is set, so no other starts.
func (s *scheduler) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timer.Stop()
}

// step runs the most urgent compaction that fits and reports whether more are due.
func (s *scheduler) step() (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.tree
	if t.conf.Latch.Err() != nil { // the tables may be unmapped
		return false
	}
	var err error
	for _, level := range t.dueLevels(s.trigger) {
		err = s.run(func() *compaction {
			c := t.pick(level)
			c.routine = c.from != c.to
			return c
		})
		if !errors.Is(err, fault.ErrFull) {
			break
		}
	}
	s.diskFull.Store(errors.Is(err, fault.ErrFull))
	if t.conf.Latch.Err() != nil {
		return false
	}
	if err != nil {
		if s.diskFull.Load() {
			t.PurgeRecycled()
		}
		s.timer.Reset(retryDelay)
		return false
	}
	t.purgeExpired(time.Now())
	if _, pending := t.staleTables(); pending || t.RecycledBytes() > 0 {
		s.timer.Reset(cleanupDelay) // this may cancel a Wake, so dueLevels comes after it
	}
	return len(t.dueLevels(s.trigger)) > 0
}

// run waits for a slot and runs what pick then returns. The caller holds mu.
func (s *scheduler) run(pick func() *compaction) error {
	if latch := s.tree.conf.Latch; latch.Err() != nil || !s.acquireSlot() {
		return latch.Err()
	}
	return s.runInSlot(pick)
}

// runInSlot is run with a slot taken, which it gives back.
func (s *scheduler) runInSlot(pick func() *compaction) error {
	t := s.tree
	defer func() { <-slots }()
	if stalled.Load() > 0 && len(t.tables(0)) <= l0Urgent {
		return errYield
	}
	c := pick()
	if len(c.inputs()) == 0 {
		return nil
	}
	bytes := c.space()
	if err := reserve(t.conf.Dir, bytes); err != nil {
		return err
	}
	defer reserved.Add(-bytes)
	s.diskFull.Store(false)
	s.running.Store(true)
	defer s.running.Store(false)
	if err := c.run(); err != nil {
		return err
	}
	if c.from == 0 {
		s.trigger = drawTrigger(0)
	}
	return t.trivialMoves()
}

// acquireSlot returns false if the latch is set first.
func (s *scheduler) acquireSlot() bool {
	queued.Add(1)
	defer queued.Add(-1)
	select {
	case slots <- struct{}{}:
		return true
	case <-s.tree.conf.Latch.Done():
		return false
	}
}

// runManual is run for a compaction that is not due. It retries after errYield.
func (s *scheduler) runManual(ctx context.Context, pick func() *compaction) error {
	for ctx.Err() == nil {
		queued.Add(1)
		s.mu.Lock()
		queued.Add(-1)
		err := s.run(pick)
		s.mu.Unlock()
		if !errors.Is(err, errYield) {
			return err
		}
		wake.Sleep(ctx, retryDelay)
	}
	return ctx.Err()
}

// CompactTombstones compacts level 0 and then pushes stale entries to the bottom,
// where tombstones vanish with the rows under them. Other tables stay in place.
func (t *Tree) CompactTombstones(ctx context.Context) error {
	for _, u := range t.tables(0) {
		if !slices.Contains(t.tables(0), u) { // an earlier round took it
			continue
		}
		if err := t.scheduler.runManual(ctx, func() *compaction { return t.pick(0) }); err != nil {
			return err
		}
	}
	for level := 1; level < t.bottom(); level++ {
		// One pass in key order, since clients may add tombstones forever.
		for key := sstable.FirstKey(leastRow); ; {
			var c *compaction
			if err := t.scheduler.runManual(ctx, func() *compaction { c = t.pickStale(level, key); return c }); err != nil {
				return err
			}
			if len(c.upper) == 0 {
				break
			}
			key = c.upper[0].Biggest()
		}
	}
	t.Wake() // for what readers still needed
	return nil
}
