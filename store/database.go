package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/wire"
	"shardkv/store/fault"
	"shardkv/store/lsm"
	"shardkv/store/memtable"
)

// Rows whose key begins with this byte are the store's own.
const ownRows = 0x00

// database is one generation of rows: its memtables, tables and views.
type database struct {
	horizon
	dir   string
	conf  Config
	latch *fault.Latch
	tree  *lsm.Tree

	gaps     memtable.Gaps
	crossed  atomic.Int64 // tombstones in long runs that scans have stepped over
	replayTo uint64       // the highest index in the tables when they were opened

	writing       sync.Mutex // serializes writes to the active memtable and its rotation
	flushing      sync.Mutex
	lastFlush     time.Time // when it began; under flushing
	checkpointing sync.Mutex
	reclaiming    sync.Mutex

	// These only grow; see View.Cost.
	flushedBytes atomic.Int64 // of memtables
	deletedBytes atomic.Int64 // of rows

	owed   atomic.Int64 // bytes of rows that the next Reclaim gives back
	erased atomic.Int64 // bytes of rows in tables that batches have deleted, and that are not among those
	burst  deletionBurst
	looked activity         // at the last call of Shrink
	space  spaceSample      // only the writer uses it
	writes []memtable.Write // the writer's last batch, whose memory the next one reuses
}

// openDatabase opens a verified generation at the meta of its checkpoint, or
// creates one at the zero Meta.
func openDatabase(dir string, conf Config, m Meta) (db *database, err error) {
	db = &database{dir: dir, conf: conf, horizon: newHorizon(), latch: fault.NewLatch(dir, conf.Log)}
	db.durable = m.Index
	db.reset(m)
	if _, err := os.Stat(filepath.Join(dir, owedFile)); err == nil {
		db.owed.Store(worthwhile)
	}
	db.recallErased()
	db.tree, err = lsm.Open(lsm.Config{
		Dir: dir, Log: conf.Log, Latch: db.latch, Discard: db.advanceDiscard, Dropped: db.takeErased,
		Lasting: db.lastingIndexes, Cache: conf.Cache, Compress: conf.Compress,
	})
	if err != nil {
		return nil, fmt.Errorf("store: open %s: %w", dir, err)
	}
	mark, _, err := db.tree.Get(metaKey, m.Index)
	if err == nil && m.Index > 0 && !bytes.Equal(mark, m.mark()) {
		err = fault.BadFile(dir, fmt.Errorf("the rows are not those of the checkpoint at index %d", m.Index))
	}
	if err == nil {
		db.replayTo, err = db.flushedIndex()
	}
	if err != nil {
		return nil, errors.Join(err, db.close())
	}
	return db, nil
}

// flushedIndex returns the highest index that a table holds.
func (db *database) flushedIndex() (uint64, error) {
	mark, _, err := db.tree.Get(metaKey, math.MaxUint64)
	r := wire.NewReader(mark)
	r.Version(metaVersion, "meta row")
	return r.Uvarint(), err
}

// add puts the writes of a batch into the active memtable and publishes them.
func (db *database) add(m Meta, writes []memtable.Write) {
	db.writing.Lock()
	defer db.writing.Unlock()
	db.gaps.Split(writes)
	db.active().Add(m.Index, writes)
	db.publish(m)
}

// close closes the tables, once a running flush and compaction have ended.
func (db *database) close() error {
	db.latch.Set(ErrClosed) // no other begins; an earlier error stays
	db.flushing.Lock()
	defer db.flushing.Unlock()
	return db.tree.Close()
}

// closeAndRemove ends a replaced generation once its last view is closed.
func (db *database) closeAndRemove() {
	<-db.idle
	db.latch.Set(ErrReplaced)
	if err := db.close(); err != nil {
		db.conf.Log.Warn("close replaced rows", "dir", db.dir, "reason", err)
	}
	if err := os.RemoveAll(db.dir); err != nil {
		db.conf.Log.Warn("remove replaced rows", "dir", db.dir, "reason", err)
	}
}

// checkRow returns why a row cannot be stored.
func checkRow(row, value []byte) error {
	switch {
	case len(row) == 0 || row[0] == ownRows || bytes.HasPrefix(row, []byte("!badger!")):
		return fmt.Errorf("store: row key %q is reserved", row)
	case len(row) > MaxRowKey:
		return fmt.Errorf("store: row key of %d bytes, limit %d", len(row), MaxRowKey)
	case len(value) > MaxRowValue:
		return fmt.Errorf("store: row value of %d bytes, limit %d", len(value), MaxRowValue)
	}
	return nil
}
