package store

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"

	"shardkv/internal/durable"
)

const (
	// mergeRetry is how long a merge waits that could not be made.
	mergeRetry = time.Second
	// maxBacklog is how many times its size a level may have before writers wait for its merges.
	maxBacklog = 3
	// staleRetry is how soon it is looked again whether stale rows may go, or spares.
	staleRetry = 5 * time.Second
)

// compaction merges Badger's tables, one merge at a time, when a spill has made one due, or
// stale rows may go. Badger's own compactors, which are off, would look 20 times a second
// each: half of what woke an idle node.
type compaction struct {
	db      *database
	full    atomic.Bool // the disk had no room for the last merge that was due
	merging atomic.Bool // a merge is under way, and has its room

	mu      sync.Mutex  // held by a merge
	timer   *time.Timer // runs what is due
	mergeAt int         // tables of level 0 for its next merge
}

// begin takes charge of an open Badger.
func (c *compaction) begin(db *database) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.db = db
	c.drawMergeAt(len(db.levels[0].list())) // a lower draw would begin a merge beside the boot
	c.timer = time.AfterFunc(0, c.run)
}

// drawMergeAt sets when level 0 is merged next. Under an even load all replicas of all groups get
// their tables in step; by one number they would all merge at once, which took a third of
// the clients' writes for some seconds. The draw exceeds above, or is the highest of all.
func (c *compaction) drawMergeAt(above int) {
	const most = levelZeroTables + levelZeroJitter
	least := min(max(levelZeroTables-levelZeroJitter, above+1), most)
	c.mergeAt = least + rand.IntN(most-least+1)
}

// end waits for the merge under way. The database has failed, so no other begins.
func (c *compaction) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer.Stop()
}

// wake is called when a merge may be due. It does not wait for it.
func (c *compaction) wake() { c.timer.Reset(0) }

// run merges until nothing is due, or there is no room for any merge that is.
func (c *compaction) run() {
	for c.step() {
	}
}

func (c *compaction) step() (more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.db.fault() != nil { // Badger may be closed, and what it maps gone
		return false
	}
	var err error
	for _, level := range c.due() {
		plan := func() *merge {
			m := c.db.plan(level)
			m.routine = m.upper != m.lower
			return m
		}
		if err = c.merge(plan); !errors.Is(err, ErrFull) {
			break
		}
	}
	c.full.Store(errors.Is(err, ErrFull))
	if c.db.fault() != nil {
		return false
	}
	if err != nil {
		if c.full.Load() {
			c.freeAllSpares()
		}
		c.timer.Reset(mergeRetry)
		return false
	}
	if _, later := c.db.stale(); c.freeSpares(time.Now()) || later {
		c.timer.Reset(staleRetry) // this may undo a wake, so due is asked after it
	}
	return len(c.due()) > 0
}

// freeAllSpares removes those that there are now: no spare waits longer than spillLife.
func (c *compaction) freeAllSpares() { c.freeSpares(time.Now().Add(spillLife)) }

// freeSpares removes those whose time is up by then, and says whether others are left.
func (c *compaction) freeSpares(by time.Time) bool {
	left, err := c.db.spares.free(by, c.db.restOfMerge(awaitedRest, nil))
	if err != nil {
		c.db.conf.Log.Warn("a merged table stays until the next start", "dir", c.db.dir, "reason", err)
	}
	return left
}

// due returns the levels that are too large, the most urgent first; then those that a store
// which has shrunk needs no more, and the lowest if stale rows may go. A level 0 whose merge
// might not end before spills wait comes first, unless a level below is maxBacklog times as large
// as it should be: every merge of level 0 writes all of that again.
func (c *compaction) due() (list []int) {
	all := c.db.bdb.Levels()
	levels := slices.DeleteFunc(slices.Clone(all), func(l badger.LevelInfo) bool {
		if l.Level == 0 {
			return l.NumTables < c.mergeAt
		}
		return l.Score < 1
	})
	urgency := func(l badger.LevelInfo) float64 {
		switch {
		case l.Level > 0:
			return l.Score
		case l.NumTables > levelZeroUrgent:
			return maxBacklog
		}
		return l.Adjusted // less the larger the next level is; 0 with fewer than levelZeroTables tables
	}
	slices.SortFunc(levels, func(a, b badger.LevelInfo) int { return cmp.Compare(urgency(b), urgency(a)) })
	for _, l := range levels {
		list = append(list, l.Level)
	}
	for i := 1; i < len(all)-2; i++ {
		if all[i].NumTables > 0 && all[i+1].TargetSize <= baseLevelBytes {
			list = append(list, i)
		}
	}
	if stale, _ := c.db.stale(); len(stale) > 0 {
		list = append(list, len(c.db.levels)-1)
	}
	return list
}

// flatten merges level 0, and then brings the deletions into the lowest level, where they go
// together with what they delete. Tables without any stay where they are.
func (c *compaction) flatten(ctx context.Context) error {
	levels := c.db.levels
	for _, t := range levels[0].list() {
		if !slices.Contains(levels[0].list(), t) { // a merge takes many, the oldest first
			continue
		}
		if err := c.now(ctx, func() *merge { return c.db.plan(0) }); err != nil {
			return err
		}
	}
	for level := 1; level < len(levels)-1; level++ {
		// Once in the order of keys: clients may add deletions for ever.
		for key := appendKey(nil, metaKey, math.MaxUint64); ; {
			var m *merge
			if err := c.now(ctx, func() *merge { m = c.db.planStale(level, key); return m }); err != nil {
				return err
			}
			if len(m.top) == 0 {
				break
			}
			key = m.top[0].Biggest()
		}
	}
	c.wake() // for what views still needed
	return nil
}

// now makes a merge after the one under way, and after those of other stores that go first.
func (c *compaction) now(ctx context.Context, plan func() *merge) error {
	for ctx.Err() == nil {
		queued.Add(1)
		c.mu.Lock()
		queued.Add(-1)
		err := c.merge(plan)
		c.mu.Unlock()
		if !errors.Is(err, errLater) {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(mergeRetry):
		}
	}
	return ctx.Err()
}

// merge makes the merge that plan returns once it is this store's turn. The caller holds mu.
func (c *compaction) merge(plan func() *merge) error {
	if err := c.db.fault(); err != nil {
		return err
	}
	if !c.takeTurn() {
		return c.db.fault()
	}
	defer func() { <-turns }()
	if stalled.Load() > 0 && len(c.db.levels[0].list()) <= levelZeroUrgent {
		return errLater // a store whose writers wait goes first
	}
	m := plan()
	if len(m.inputs()) == 0 {
		return nil
	}
	bytes := withMargin(sizeOf(m.inputs()))
	if err := claim(c.db.conf.Dir, bytes); err != nil {
		return err
	}
	defer claimed.Add(-bytes)
	c.full.Store(false)
	c.merging.Store(true)
	defer c.merging.Store(false)
	if err := m.run(); err != nil {
		return err
	}
	if m.upper == c.db.levels[0] {
		c.drawMergeAt(0)
	}
	return c.db.sink()
}

// takeTurn waits for one; false if the database ends before.
func (c *compaction) takeTurn() bool {
	queued.Add(1)
	defer queued.Add(-1)
	select {
	case turns <- struct{}{}:
		return true
	case <-c.db.ended.Done():
		return false
	}
}

// turns bounds the merges under way in this process, by the processors that it starts with:
// each keeps one busy, and clients wait meanwhile.
var turns = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/4))

// withMargin adds what others may write during a merge of so many bytes.
func withMargin(bytes int64) int64 { return bytes + bytes/8 + mergeMargin }

const mergeMargin = 16 << 20

// claimed is what the merges under way in this process may write, in bytes.
var claimed atomic.Int64

// errLater says that other merges go first.
var errLater = errors.New("tables are merged later")

// claim reserves so many bytes for a merge. It returns ErrFull if there is no room, and
// errLater if there will be.
func claim(dir string, bytes int64) error {
	free, _, err := durable.Space(dir)
	if err == nil {
		err = enough(dir, free, bytes)
	}
	switch {
	case errors.Is(err, ErrFull) && claimed.Load() > 0: // others remove tables when they end
		return errLater
	case err == nil && claimed.Add(bytes) > free:
		claimed.Add(-bytes)
		return errLater
	}
	return err
}
