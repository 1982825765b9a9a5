package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

// Rows whose key begins with this byte are the store's own.
const ownRows = 0x00

// database is one generation of rows: one Badger and what is pinned in it.
type database struct {
	horizon
	health
	dir        string
	conf       Config
	bdb        *badger.DB
	levels     []*level // of bdb
	catalog    catalog  // of those
	compaction compaction
	spares     spares

	writing sync.Mutex // one change of the newest layer at a time: the writer's, DeletePrefixes's, spill's

	recording sync.Mutex  // one record of the MANIFEST at a time
	spilling  sync.Mutex  // one spill at a time
	spilled   time.Time   // when the last one began; under spilling
	closing   atomic.Bool // spills wait for no merge any more

	owed   atomic.Int64 // bytes of rows that the next Reclaim gives back
	erased atomic.Int64 // bytes of rows in tables that batches have deleted, and that are not among those
	seen   look         // the writer's last look at the free space
	writes []write      // the writer's: memory of its last batch, for the next

	checkpointing sync.Mutex
	reclaiming    sync.Mutex // one Reclaim at a time
}

// badgerOptions are those of every generation.
func badgerOptions(dir string, c Config) badger.Options {
	return badger.DefaultOptions(dir).
		WithSyncWrites(false). // Checkpoint does it
		WithDetectConflicts(false).
		WithNumVersionsToKeep(1).
		WithMemTableSize(unusedMemtable).
		WithNumMemtables(1).
		WithBaseLevelSize(baseLevelBytes).
		WithNumLevelZeroTables(levelZeroTables).
		WithNumLevelZeroTablesStall(math.MaxInt). // awaitPlace keeps spills waiting instead
		WithNumCompactors(0).                     // compaction merges instead
		WithNumGoroutines(1).
		WithCompactL0OnClose(false).
		WithCompression(options.None). // values are the users'; and a mapped block needs no copy
		WithBlockCacheSize(0).         // it counts a mapped block as the rest of its table, and holds three
		WithIndexCacheSize(0).
		WithValueThreshold(unusedMemtable / 10). // it must fit, though no value goes that way
		WithValueLogFileSize(valueLogBytes).
		WithChecksumVerificationMode(options.OnBlockRead).
		WithMetricsEnabled(false).
		WithLogger(&logger{log: c.Log.With("dir", filepath.Base(dir))})
}

// openDatabase opens a generation as its checkpoint c left it. Without c it is
// a new one.
func openDatabase(dir string, conf Config, c *record) (*database, error) {
	db := &database{dir: dir, conf: conf, horizon: newHorizon(), health: newHealth()}
	db.reset(Meta{})
	var err error
	if c != nil {
		db.durable = c.Meta.Index
		db.reset(c.Meta)
		if err = removeUnused(dir); err != nil {
			return nil, err
		}
		if _, err := os.Stat(filepath.Join(dir, owedFile)); err == nil {
			db.owed.Store(worthwhile)
		}
		db.recallErased()
	}
	// What Badger writes by itself when it starts must fit: it would die of it.
	if err := room(conf.Dir, minReserve); err != nil {
		return nil, err
	}
	if db.bdb, err = openBadger(badgerOptions(dir, conf)); err != nil {
		return nil, fmt.Errorf("store: open %s: %w", dir, err)
	}
	db.levels = levelsOf(db.bdb)
	err = db.updateCatalog()
	db.compaction.begin(db)
	if err == nil && c != nil {
		err = verifyRows(db.bdb, dir, *c)
	}
	if err != nil {
		return nil, errors.Join(err, db.close())
	}
	return db, nil
}

// openBadger tells damage from all else that may keep Badger from opening: a panic, or a
// wrong checksum, of which Badger leaves only the text.
func openBadger(o badger.Options) (db *badger.DB, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: panic in open: %v", ErrDamaged, r)
		}
	}()
	l := o.Logger.(*logger)
	l.opening.Store(true)
	defer l.opening.Store(false)
	db, err = badger.OpenManaged(o)
	if err != nil && strings.Contains(strings.ToLower(err.Error()), "checksum") {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return db, err
}

// verifyRows checks, with Badger open, what files alone cannot say: that Badger
// finds the meta row of the checkpoint.
func verifyRows(db *badger.DB, dir string, c record) error {
	if c.Meta.Index == 0 {
		return nil
	}
	txn := db.NewTransactionAt(c.Meta.Index, false)
	defer txn.Discard()
	item, err := txn.Get(metaKey)
	if err == nil && item.Version() == c.Meta.Index {
		var mark []byte
		if mark, err = item.ValueCopy(nil); err == nil && bytes.Equal(mark, c.Meta.mark()) {
			return nil
		}
	}
	return fmt.Errorf("%w: %s: the rows are not those of the checkpoint at index %d", ErrDamaged, dir, c.Meta.Index)
}

// close closes Badger, once the merge and the spill under way have ended.
func (db *database) close() error {
	db.fail(ErrClosed) // no other begins; an earlier fault stays
	db.compaction.end()
	db.spilling.Lock()
	defer db.spilling.Unlock()
	_ = db.updateCatalog() // empties it, since the database has failed
	return db.bdb.Close()
}

// closeAndRemove ends a replaced generation once its last view is closed.
func (db *database) closeAndRemove() {
	<-db.idle
	db.fail(ErrReplaced)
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

// logger hands Badger's lines on. Its information is debug to us, and so are the
// errors that keep it from opening: openBadger returns them, and whoever tries
// again and again tells them once.
type logger struct {
	log     *slog.Logger
	opening atomic.Bool
}

func (l *logger) Errorf(f string, a ...any) {
	if l.opening.Load() {
		l.debug(f, a)
		return
	}
	l.log.Error("badger: " + line(f, a))
}

func (l *logger) Warningf(f string, a ...any) { l.log.Warn("badger: " + line(f, a)) }

func (l *logger) Infof(f string, a ...any)  { l.debug(f, a) }
func (l *logger) Debugf(f string, a ...any) { l.debug(f, a) }

func (l *logger) debug(f string, a []any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("badger: " + line(f, a))
	}
}

func line(f string, a []any) string { return strings.TrimSpace(fmt.Sprintf(f, a...)) }
