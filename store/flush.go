package store

import (
	"time"

	"shardkv/internal/base/failpoint"
	"shardkv/store/fault"
	"shardkv/store/memtable"
)

const (
	// flushPause is the most that a flush pauses, as a multiple of its work.
	flushPause = 6
	// rareFlush is how long after the last flush the next one runs unthrottled:
	// few commands meet it, and fewer the sooner it ends.
	rareFlush = 3 * time.Second
	// stallTime is the time over which Pace spreads the rest of the active memtable.
	stallTime = 10 * time.Second
	// longestPace is well within what a client waits for a command.
	longestPace = time.Second
)

// flush writes all that is committed to a table and returns its meta. Readers
// and the writer go on meanwhile. It leaves half of the reserve free. The caller
// wakes the tree; a checkpoint does so only once it is recorded, since until then
// a compaction would keep the versions that it replaces.
func (db *database) flush() (Meta, error) {
	db.flushing.Lock()
	defer db.flushing.Unlock()
	if err := db.latch.Err(); err != nil {
		return Meta{}, err
	}
	if err := db.tree.WaitForL0(); err != nil {
		return Meta{}, err
	}
	if err := fault.CheckSpace(db.conf.Dir, db.conf.ReserveBytes/2+db.active().Size()); err != nil {
		return Meta{}, err
	}
	db.writing.Lock()
	mem, m := db.rotate()
	db.writing.Unlock()
	if mem == nil {
		return m, nil
	}
	return m, db.writeTable(mem, m)
}

// writeTable flushes the memtable that rotate has returned.
func (db *database) writeTable(mem *memtable.Table, m Meta) error {
	start := time.Now()
	failpoint.Hit("store.spill.before")
	if err := db.tree.Flush(m.Index, memtable.Write{Row: metaKey, Value: m.mark()}, mem, db.flushThrottle(mem.Size())); err != nil {
		return err
	}
	failpoint.Hit("store.spill.after")
	db.flushed()
	db.flushedBytes.Add(mem.Size())
	db.conf.Spilled(time.Since(start))
	return nil
}

// flushThrottle returns the throttle for a flush of so many bytes that starts
// now: nil if flushes are rare, or the memtable is full and the writer waits.
// Pauses shrink as the next memtable fills, and end long before Pace sets in.
func (db *database) flushThrottle(bytes int64) func(worked time.Duration) error {
	last := db.lastFlush
	if db.lastFlush = time.Now(); db.lastFlush.Sub(last) >= rareFlush || bytes >= db.conf.memtableLimit() {
		return nil
	}
	pause := db.tree.Throttle(func() float64 {
		return flushPause * max(0, 1-4*float64(db.active().Size())/float64(db.conf.memtableLimit()))
	})
	return func(worked time.Duration) error { pause(worked); return nil }
}

// Pace returns how long to wait before another batch of so many bytes. It is 0
// unless the active memtable is half full while a flush runs or waits for
// compaction. Once the memtable is full, Commit stalls, and all clients with it.
func (s *Store) Pace(bytes int64) time.Duration {
	db := s.db.Load()
	left := db.conf.memtableLimit() - db.active().Size()
	if left > db.conf.memtableLimit()/2 || !db.flushPending() && !db.tree.L0Full() {
		return 0
	}
	return min(longestPace, stallTime*time.Duration(bytes)/time.Duration(max(left, 1)))
}
