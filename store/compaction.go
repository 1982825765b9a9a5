package store

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
)

const (
	// mergeRetry is how long a merge waits that could not be made.
	mergeRetry = time.Second
	// maxBacklog is how many times its size a level may have before writers wait for its merges.
	maxBacklog = 3
	// staleRetry is how soon it is looked again whether stale rows may go.
	staleRetry = 5 * time.Second
)

// compaction merges Badger's tables, one merge at a time, when a spill has made one due, or
// stale rows may go. Badger's own compactors, which are off, would look 20 times a second
// each: half of what woke an idle node.
type compaction struct {
	db      *database
	full    atomic.Bool // the disk had no room for the last merge that was due
	merging atomic.Bool // a merge is under way, and has its room

	mu    sync.Mutex  // held by a merge
	timer *time.Timer // runs what is due
}

// begin takes charge of an open Badger.
func (c *compaction) begin(db *database) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.db = db
	c.timer = time.AfterFunc(0, c.run)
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
		if err = c.merge(level, anyTable); !errors.Is(err, ErrFull) {
			break
		}
	}
	c.full.Store(errors.Is(err, ErrFull))
	if c.db.fault() != nil {
		return false
	}
	if err != nil {
		c.timer.Reset(mergeRetry)
		return false
	}
	if _, later := c.db.stale(); later {
		c.timer.Reset(staleRetry) // this may undo a wake, so due is asked after it
	}
	return len(c.due()) > 0
}

// due returns the levels that Badger would merge, the most urgent first, and then the
// lowest if stale rows may go. A level 0 whose merge
// might not end before spills wait comes first, unless a level below is maxBacklog times as large
// as it should be: every merge of level 0 writes all of that again.
func (c *compaction) due() (list []int) {
	levels := slices.DeleteFunc(c.db.bdb.Levels(), func(l badger.LevelInfo) bool { return l.Score < 1 })
	urgency := func(l badger.LevelInfo) float64 {
		switch {
		case l.Level > 0:
			return l.Score
		case l.NumTables > levelZeroUrgent:
			return maxBacklog
		}
		return l.Adjusted // less the larger the level below is
	}
	slices.SortFunc(levels, func(a, b badger.LevelInfo) int { return cmp.Compare(urgency(b), urgency(a)) })
	for _, l := range levels {
		list = append(list, l.Level)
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
	for i, l := range levels[:len(levels)-1] {
		old, wanted := l.list(), hasStale
		if i == 0 {
			wanted = func(t *table.Table) bool { return slices.Contains(old, t) }
		}
		for n := len(old); n > 0; n-- { // clients may add deletions for ever
			if !slices.ContainsFunc(l.list(), wanted) {
				break
			}
			err := c.now(ctx, i)
			for errors.Is(err, errLater) {
				select {
				case <-ctx.Done():
				case <-time.After(mergeRetry):
				}
				err = c.now(ctx, i)
			}
			if err != nil {
				return err
			}
		}
	}
	c.wake() // for what views still needed
	return nil
}

// now merges what a level has of stale rows, or level 0, after the merge under way.
func (c *compaction) now(ctx context.Context, level int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.merge(level, hasStale)
}

// merge brings tables of a level into a lower one. The caller holds mu.
func (c *compaction) merge(level int, eligible func(*table.Table) bool) error {
	if err := c.db.fault(); err != nil {
		return err
	}
	select {
	case turns <- struct{}{}:
	case <-c.db.ended.Done():
		return c.db.fault()
	}
	defer func() { <-turns }()
	if stalled.Load() > 0 && len(c.db.levels[0].list()) <= levelZeroUrgent {
		return errLater // a store whose writers wait goes first
	}
	m := c.db.plan(level, eligible)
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
	return c.db.sink()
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
	free, err := freeSpace(dir)
	if err == nil {
		err = enough(dir, free, bytes)
	}
	switch {
	case errors.Is(err, ErrFull) && claimed.Load() > 0: // others remove tables when they end
		return errLater
	case err == nil && uint64(claimed.Add(bytes)) > free:
		claimed.Add(-bytes)
		return errLater
	}
	return err
}
