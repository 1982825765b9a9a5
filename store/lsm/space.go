package lsm

import (
	"sync/atomic"
	"time"

	"shardkv/internal/base/durable"
	"shardkv/store/fault"
	"shardkv/store/sstable"
)

const (
	// SpaceMargin is the least that a compaction leaves free for other writers.
	SpaceMargin = 16 << 20
	// recycleTTL is short, so that a quiet tree gives its space back.
	recycleTTL = 15 * time.Second
	// l0RecycleTTL is longer, since flushes reuse those files one by one.
	l0RecycleTTL = time.Minute
)

// reserved is the bytes that the running compactions of the process may write.
var reserved atomic.Int64

func withMargin(bytes int64) int64 { return bytes + bytes/8 + SpaceMargin }

// space returns the free bytes that a compaction needs to start.
func (c *compaction) space() int64 { return withMargin(c.outputBytes()) }

// outputBytes estimates the size of the outputs, which exceeds that of the inputs
// with a weaker codec. A compaction that needs more than is free ends with ErrFull.
func (c *compaction) outputBytes() (bytes int64) {
	codec := c.codec()
	for _, t := range c.inputs() {
		switch {
		case codec == sstable.Plain:
			bytes += sstable.DataBytes(t)
		case codec == sstable.Snappy && t.CompressionType() == sstable.Zstd:
			bytes += min(2*t.Size(), sstable.DataBytes(t))
		default:
			bytes += t.Size()
		}
	}
	return bytes
}

// reserve adds to reserved. If the bytes do not fit it returns ErrFull, or
// errYield if they may once other compactions have ended.
func reserve(dir string, bytes int64) error {
	free, _, err := durable.Space(dir)
	if err != nil {
		return err
	}
	if reserved.Add(bytes) <= free {
		return nil
	}
	if others := reserved.Add(-bytes); others > 0 || bytes <= free {
		return errYield
	}
	return fault.CheckFree(dir, free, bytes)
}

// SpaceNeeded returns the free bytes that a flush of this size and the next level
// 0 compaction may need. It is 0 during a compaction, which has its space.
func (t *Tree) SpaceNeeded(flush int64) int64 {
	if t.scheduler.running.Load() {
		return 0
	}
	c := t.pick(0)
	c.lower = t.tables(c.to) // the new rows may overlap the whole level
	return flush + withMargin(c.outputBytes()+flush)
}

// RecycledBytes returns the size of the obsolete files that wait for reuse.
func (t *Tree) RecycledBytes() int64 { return t.files.RecycledBytes() }

// PurgeRecycled removes those files.
func (t *Tree) PurgeRecycled() { t.purgeExpired(time.Now().Add(l0RecycleTTL)) }

func (t *Tree) purgeExpired(by time.Time) {
	t.warnUnremoved(t.files.Purge(by, t.compactionThrottle(urgentPause, nil)))
}
