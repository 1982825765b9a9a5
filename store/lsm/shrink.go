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

// Shrink rewrites Snappy tables in zstd while idle says so and spare bytes stay free.
// Each step is an ordinary compaction, so a crash or a reader meets nothing new.
func (t *Tree) Shrink(ctx context.Context, spare int64, idle func() bool) error {
	for ctx.Err() == nil && idle() {
		s := &t.scheduler
		s.mu.Lock()
		c := t.pickShrink(ctx)
		err := errYield
		if c != nil && fault.CheckSpace(t.conf.Dir, spare+c.space()) == nil {
			err = s.run(func() *compaction { return c })
		}
		s.mu.Unlock()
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

// pickShrink returns nil if nothing is worth rewriting. Level 0 goes down, since its tables are
// ordered by their age. Any other table is replaced in its level.
func (t *Tree) pickShrink(ctx context.Context) *compaction {
	if t.conf.Latch.Err() != nil || !t.conf.Compress() {
		return nil
	}
	c := t.pick(0)
	c.shrink = &pacer{ctx: ctx}
	if gain := shrinkableBytes(c.inputs()); gain >= smallTable && gain >= dataBytes(c.inputs())/shrinkShare {
		return c
	}
	for level := 1; level <= t.bottom(); level++ {
		tables := t.tables(level)
		if i := slices.IndexFunc(tables, shrinkable); i >= 0 && shrinkableBytes(tables) >= smallTable {
			return &compaction{tree: t, from: level, to: level, lower: tables[i : i+1], bottommost: level == t.bottom(), shrink: c.shrink}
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
	ctx     context.Context
	resumed time.Time
}

// pause returns false if the work is to be given up.
func (p *pacer) pause() bool {
	factor := time.Duration(routinePause)
	if queued.Load() > 0 {
		factor = urgentPause
	}
	wake.Sleep(p.ctx, min(MaxPause, factor*min(time.Since(p.resumed), MaxPause)))
	p.resumed = time.Now()
	return p.ctx.Err() == nil && stalled.Load() == 0
}
