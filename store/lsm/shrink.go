package lsm

import (
	"context"
	"errors"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/store/fault"
	"shardkv/store/sstable"
)

// shrinkShare is the least part of a compaction's inputs that must gain from zstd.
// It bounds how often a trickle of new rows has the old ones rewritten.
const shrinkShare = 8

// shrinkBackoff is how many times longer than a step that was given up the next one waits.
// Without it, the compactions of a busy tree could have an idle one waste work for ever.
const shrinkBackoff = 10

// Shrink rewrites Snappy tables in zstd while idle says so, spare bytes stay free and no other compaction
// waits. Each step is an ordinary compaction, so a crash or a reader meets nothing new. Calls must not overlap.
func (t *Tree) Shrink(ctx context.Context, spare int64, idle func() bool) error {
	s := &t.scheduler
	for ctx.Err() == nil && idle() && !time.Now().Before(s.shrinkAt) {
		err := s.shrink(&pacer{ctx: ctx, scheduler: s, idle: idle}, spare)
		if errors.Is(err, errYield) || errors.Is(err, fault.ErrFull) {
			break
		}
		if err != nil {
			return err
		}
		t.Wake() // The next level may be too large now.
	}
	return nil
}

// shrink runs one step. It returns errYield if there is none, or other work goes first.
func (s *scheduler) shrink(p *pacer, spare int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.tree.pickShrink(p)
	if c == nil || p.mustYield() || fault.CheckSpace(s.tree.conf.Dir, spare+c.space()) != nil {
		return errYield
	}
	select {
	case slots <- struct{}{}:
	default:
		return errYield
	}
	start := time.Now()
	err := s.runInSlot(func() *compaction { return c })
	if err != nil {
		s.shrinkAt = time.Now().Add(shrinkBackoff * time.Since(start))
	}
	return err
}

// pickShrink returns nil if nothing is worth rewriting. Level 0 goes down, since its tables are
// ordered by their age. Any other table is replaced in its level.
func (t *Tree) pickShrink(p *pacer) *compaction {
	if t.conf.Latch.Err() != nil || !t.conf.Compress() {
		return nil
	}
	c := t.pick(0)
	c.shrink = p
	if gain := shrinkableBytes(c.inputs()); gain >= smallTable && gain >= dataBytes(c.inputs())/shrinkShare {
		return c
	}
	for level := 1; level <= t.bottom(); level++ {
		tables := t.tables(level)
		if i := slices.IndexFunc(tables, shrinkable); i >= 0 && shrinkableBytes(tables) >= smallTable {
			return &compaction{tree: t, from: level, to: level, lower: tables[i : i+1], bottommost: level == t.bottom(), shrink: p}
		}
	}
	return nil
}

// shrinkable leaves out tables that hardly compress, whose blocks are read in place.
func shrinkable(t *sstable.Table) bool {
	return t.CompressionType() == sstable.Snappy && t.Size() < sstable.DataBytes(t)*7/8
}

func shrinkableBytes(tables []*sstable.Table) int64 {
	return dataBytes(slices.DeleteFunc(slices.Clone(tables), func(t *sstable.Table) bool { return !shrinkable(t) }))
}

func nearlyAllZstd(tables []*sstable.Table) bool {
	others := slices.DeleteFunc(slices.Clone(tables), func(t *sstable.Table) bool { return t.CompressionType() == sstable.Zstd })
	return dataBytes(others) < dataBytes(tables)/shrinkShare
}

// TakeDecoded returns how many blocks clients have had decompressed since the last call.
func (t *Tree) TakeDecoded() (blocks int64) {
	for _, u := range slices.Concat(t.allTables()...) {
		blocks += u.TakeDecoded()
	}
	return blocks
}

// pacer throttles a shrink. Unlike Throttle it counts the time of compressing, and spares readers too.
type pacer struct {
	ctx       context.Context
	scheduler *scheduler
	idle      func() bool
	resumed   time.Time
}

// pause returns false if the work is to be given up.
func (p *pacer) pause() bool {
	wake.Sleep(p.ctx, min(MaxPause, routinePause*min(time.Since(p.resumed), MaxPause)))
	p.resumed = time.Now()
	return !p.mustYield()
}

// mustYield looks at level 0 itself, since the tree's own compaction waits for scheduler.mu and not in the queue.
func (p *pacer) mustYield() bool {
	due := len(p.scheduler.tree.tables(0)) >= p.scheduler.trigger
	return due || queued.Load() > 0 || stalled.Load() > 0 || p.ctx.Err() != nil || !p.idle()
}
