// Package lsm keeps table files in levels and compacts them. Its directory is a
// Badger database, but it opens no badger.DB: Badger's compaction drops errors and
// then loses rows, and Badger exports no other way to add or replace tables.
//
// A table and its directory are synced before the MANIFEST names it. After
// ErrFull from a compaction nothing has changed; any other failed write sets
// the latch, because its outcome is unknown. The package knows no checkpoints
// and no views: Config.Discard says which versions may go.
package lsm

import (
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"shardkv/store/fault"
	"shardkv/store/sstable"
)

// Sizes before compression.
const (
	// TableBytes is the target size of the tables that a compaction writes.
	TableBytes = 16 << 20
	// smallTable is the least that is worth a file of its own.
	smallTable = TableBytes / 16
	// baseLevelBytes is the target size of the level that level 0 is compacted
	// into. Badger's 10 MiB would add a level, and each rewrites every row.
	baseLevelBytes = 128 << 20
)

// Numbers of tables in level 0.
const (
	l0Trigger = 12 // a compaction is due, on average
	l0Jitter  = 3  // by how much the trigger varies
	l0Urgent  = 20 // it goes before other compactions
	L0Stall   = 28 // flushes wait for it
)

// Config connects a Tree to its owner. All fields but Cache and Lasting are required.
type Config struct {
	Dir   string
	Log   *slog.Logger
	Latch *fault.Latch
	Cache *sstable.Cache
	// Compress says whether new tables are compressed.
	Compress func() bool
	// Discard returns the index up to which only a row's newest version is needed.
	Discard func() uint64
	// Lasting returns the indexes, ascending, at which the tables must stay readable regardless.
	// Only the last committed index is ever added.
	Lasting func() []uint64
	// Dropped is told the bytes of deleted rows that a compaction has dropped.
	Dropped func(bytes int64)
}

// Tree is the tables of one directory. It is safe for concurrent use, except
// that WaitForL0, Flush, Ingest and Close must not overlap.
type Tree struct {
	conf      Config
	lock      *os.File // the directory
	levels    []*level
	files     *sstable.Dir
	scheduler scheduler
	// heldByViews has the ids of the tables whose stale entries are all kept for lasting views.
	heldByViews sync.Map
	closing     atomic.Bool
	closeOnce   sync.Once

	flushRatio float64 // file bytes per uncompressed byte in the last flush

	manifestMu sync.Mutex // serializes appends to the MANIFEST
	manifest   *manifestFile

	rebuildMu sync.Mutex      // keeps an older catalog from replacing a newer one
	catalogMu sync.RWMutex    // held by lookups, so that their tables stay mapped
	catalog   sstable.Catalog // nil once a rebuild has failed
}

// codec returns wanted, unless compression is off.
func (t *Tree) codec(wanted sstable.Codec) sstable.Codec {
	if t.conf.Compress() {
		return wanted
	}
	return sstable.Plain
}

// writeFailed sets the latch unless err is nil.
func (t *Tree) writeFailed(err error) error {
	if err != nil {
		err = fmt.Errorf("store: write tables: %w", err)
		t.conf.Latch.Set(err)
	}
	return err
}

func (t *Tree) warnUnremoved(err error) {
	if err != nil {
		t.conf.Log.Warn("an obsolete table stays until the next start", "dir", t.conf.Dir, "reason", err)
	}
}

func (t *Tree) tables(level int) []*sstable.Table { return t.levels[level].Tables() }

// allTables lists the levels top down. Compactions move rows the same way, so
// none is missed.
func (t *Tree) allTables() (levels [][]*sstable.Table) {
	for _, l := range t.levels {
		levels = append(levels, l.Tables())
	}
	return levels
}

func (t *Tree) bottom() int { return len(t.levels) - 1 }
